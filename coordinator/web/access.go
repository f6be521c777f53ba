package web

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Access control. In a cluster with keys, other nodes authenticate with their TLS certificate, and
// the operator with the token created by `weir keys`. A program sends the token in the
// Authorization header. A browser sends it once, as ?token=, and receives a session cookie. Without
// keys, anyone who can reach the listener has access: the users of the machine, or of a trusted
// network.

const (
	tokenCookie    = "weir"
	cookieLifetime = 12 * time.Hour
)

// requireAuth wraps a handler so that it serves only authenticated requests.
func (c *Config) requireAuth(next http.Handler) http.Handler {
	if c.Keys == nil {
		return c.requireKnownHost(next)
	}
	signer := newCookieSigner()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		users := c.Keys.Users
		if token := r.URL.Query().Get("token"); users.IsOperatorToken(token) {
			http.SetCookie(w, &http.Cookie{
				Name: tokenCookie, Value: signer.issue(users.OperatorTokenHash(), time.Now()), Path: "/",
				MaxAge:   int(cookieLifetime / time.Second),
				HttpOnly: true, Secure: true, SameSite: http.SameSiteLaxMode,
			})
			http.Redirect(w, r, r.URL.Path, http.StatusSeeOther) // removes the token from the address bar
			return
		}
		bearer, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		cookie, err := r.Cookie(tokenCookie)
		if r.TLS != nil && users.VerifyNode(*r.TLS) == nil || users.IsOperatorToken(bearer) ||
			err == nil && signer.isValid(cookie.Value, users.OperatorTokenHash(), time.Now()) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", "Bearer")
		writeText(w, http.StatusUnauthorized,
			"authentication required: send the token from http.token in the operator's key folder as ?token=... or as Authorization: Bearer ...")
	})
}

// requireKnownHost rejects requests whose Host header is neither an IP address nor a known host
// name. This prevents DNS rebinding, by which another website could read the run through a
// visitor's browser.
func (c *Config) requireKnownHost(next http.Handler) http.Handler {
	names := []string{"localhost"}
	if name, err := os.Hostname(); err == nil {
		names = append(names, strings.ToLower(name))
	}
	for _, m := range c.Members {
		if at, err := url.Parse(m.URL); err == nil && m.URL != "" {
			names = append(names, strings.ToLower(at.Hostname()))
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if net.ParseIP(strings.Trim(host, "[]")) == nil && !slices.Contains(names, strings.ToLower(host)) {
			writeText(w, http.StatusMisdirectedRequest,
				"unknown host "+strconv.Quote(host)+": use the node's IP address, or its host name from the cluster file")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// withSecurityHeaders adds security headers that forbid framing and content sniffing.
func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy":      "frame-ancestors 'none'; base-uri 'none'; form-action 'self'", // the page sets the rest
			"X-Frame-Options":              "DENY",
			"X-Content-Type-Options":       "nosniff",
			"Cross-Origin-Resource-Policy": "same-origin",
			"Referrer-Policy":              "no-referrer",
		} {
			w.Header().Set(name, value)
		}
		next.ServeHTTP(w, r)
	})
}

// cookieSigner issues and verifies the HMAC-signed session cookies that replace the token in
// browsers. A cookie is valid only for this process, until it expires or the operator's token
// changes.
type cookieSigner struct{ key []byte }

func newCookieSigner() cookieSigner {
	c := cookieSigner{make([]byte, 32)}
	rand.Read(c.key) //nolint:errcheck // never fails
	return c
}

// issue returns a cookie value for a request with a valid token.
func (c cookieSigner) issue(token string, now time.Time) string {
	until := strconv.FormatInt(now.Add(cookieLifetime).Unix(), 10)
	return until + "." + c.sign(until, token)
}

func (c cookieSigner) sign(until, token string) string {
	mac := hmac.New(sha256.New, c.key)
	mac.Write([]byte(until + "\n" + token))
	return hex.EncodeToString(mac.Sum(nil))
}

// isValid reports whether a cookie is unexpired and was signed for token.
func (c cookieSigner) isValid(cookie, token string, now time.Time) bool {
	until, signature, _ := strings.Cut(cookie, ".")
	expiry, err := strconv.ParseInt(until, 10, 64)
	return err == nil && now.Unix() < expiry && hmac.Equal([]byte(signature), []byte(c.sign(until, token)))
}
