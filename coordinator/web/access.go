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

// Access control. In a cluster with keys, other nodes show their certificate, and the operator
// shows the token that `weir keys` made. A program sends the token in the Authorization header. A
// browser sends it once, as ?token=, and gets a cookie that expires. Without keys, everybody who
// can reach the listener has access: the users of the machine, or of a network where all are
// trusted.

const (
	tokenCookie = "weir"
	cookieLife  = 12 * time.Hour
)

// guard checks the credentials of requests.
func (c *Config) guard(inside http.Handler) http.Handler {
	if c.Keys == nil {
		return c.addressed(inside)
	}
	cookies := newCookies()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		users := c.Keys.Users
		if shown := r.URL.Query().Get("token"); users.Operator(shown) {
			http.SetCookie(w, &http.Cookie{
				Name: tokenCookie, Value: cookies.make(users.Token(), time.Now()), Path: "/", MaxAge: int(cookieLife / time.Second),
				HttpOnly: true, Secure: true, SameSite: http.SameSiteLaxMode,
			})
			http.Redirect(w, r, r.URL.Path, http.StatusSeeOther) // the token leaves the address bar
			return
		}
		bearer, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		kept, err := r.Cookie(tokenCookie)
		if r.TLS != nil && users.Node(*r.TLS) == nil || users.Operator(bearer) ||
			err == nil && cookies.good(kept.Value, users.Token(), time.Now()) {
			inside.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", "Bearer")
		answerText(w, http.StatusUnauthorized,
			"this needs the token in http.token, of the operator's folder of keys: as ?token=..., or as Authorization: Bearer ...")
	})
}

// addressed answers only requests for a name of this machine. Otherwise a foreign site could read
// the run through a visitor's browser, by DNS rebinding.
func (c *Config) addressed(inside http.Handler) http.Handler {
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
			answerText(w, http.StatusMisdirectedRequest,
				"no node of this run is called "+strconv.Quote(host)+": ask by its address, or by its host in the cluster file")
			return
		}
		inside.ServeHTTP(w, r)
	})
}

// harden sets security headers: no frames, no content sniffing.
func harden(inside http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy":      "frame-ancestors 'none'; base-uri 'none'; form-action 'self'", // the page itself says the rest
			"X-Frame-Options":              "DENY",
			"X-Content-Type-Options":       "nosniff",
			"Cross-Origin-Resource-Policy": "same-origin",
			"Referrer-Policy":              "no-referrer",
		} {
			w.Header().Set(name, value)
		}
		inside.ServeHTTP(w, r)
	})
}

// cookies replace the token in browsers. They are valid for this process, until they expire or the
// operator's token changes.
type cookies struct{ key []byte }

func newCookies() cookies {
	c := cookies{make([]byte, 32)}
	rand.Read(c.key) //nolint:errcheck // never fails
	return c
}

// make returns a cookie for a request with a valid token.
func (c cookies) make(token string, now time.Time) string {
	until := strconv.FormatInt(now.Add(cookieLife).Unix(), 10)
	return until + "." + c.sign(until, token)
}

func (c cookies) sign(until, token string) string {
	mac := hmac.New(sha256.New, c.key)
	mac.Write([]byte(until + "\n" + token))
	return hex.EncodeToString(mac.Sum(nil))
}

// good reports whether a cookie is valid for the token.
func (c cookies) good(shown, token string, now time.Time) bool {
	until, signature, _ := strings.Cut(shown, ".")
	ends, err := strconv.ParseInt(until, 10, 64)
	return err == nil && now.Unix() < ends && hmac.Equal([]byte(signature), []byte(c.sign(until, token)))
}
