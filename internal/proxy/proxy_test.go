package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// A proxy with TLS is verified by the system's authorities, whatever the transport asks of servers.
func TestProxyWithTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	defer server.Close()
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") == "" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		inner, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer inner.Close()
		outer, _, _ := http.NewResponseController(w).Hijack()
		defer outer.Close()
		io.WriteString(outer, "HTTP/1.1 200 OK\r\n\r\n") //nolint:errcheck // the request then fails
		go io.Copy(inner, outer)                         //nolint:errcheck // the same
		io.Copy(outer, inner)                            //nolint:errcheck // the same
	}))
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	defer proxy.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(proxy.Certificate())

	for _, c := range []struct {
		user  *url.Userinfo
		roots *x509.CertPool
		want  string
	}{
		{url.UserPassword("ada", "secret"), trusted, ""},
		{url.UserPassword("ada", "secret"), x509.NewCertPool(), "certificate"},
		{nil, trusted, "407"},
	} {
		transport := &http.Transport{
			DialContext: new(net.Dialer).DialContext, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
		}
		address := &url.URL{Scheme: "https", Host: proxy.Listener.Addr().String(), User: c.user}
		configureTransport(transport, http.ProxyURL(address), &tls.Config{RootCAs: c.roots})
		answer, err := (&http.Client{Transport: transport}).Get(server.URL)
		if err == nil {
			answer.Body.Close()
		}
		var blocked *Error
		switch {
		case c.want == "":
			if err != nil || answer.StatusCode != http.StatusTeapot {
				t.Errorf("through a trusted proxy: %v", err)
			}
		case !errors.As(err, &blocked) || !strings.Contains(blocked.Error(), c.want) || strings.Contains(blocked.Error(), "secret"):
			t.Errorf("got %v, want an error of the proxy with %q", err, c.want)
		}
	}
}
