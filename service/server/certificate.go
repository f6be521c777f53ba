package server

import (
	"crypto/tls"
	"sync"
	"time"

	"go.uber.org/zap"
)

// certificateReloadInterval is how soon a renewed certificate takes effect.
const certificateReloadInterval = time.Minute

// BrowserCertificate is the operator's own certificate, which the server shows to browsers in place
// of its self-signed one.
type BrowserCertificate struct {
	certFile, keyFile string

	mu       sync.Mutex
	current  tls.Certificate
	loadedAt time.Time
}

// LoadBrowserCertificate reads a certificate chain and its key from PEM files.
func LoadBrowserCertificate(certFile, keyFile string) (*BrowserCertificate, error) {
	current, err := tls.LoadX509KeyPair(certFile, keyFile)
	return &BrowserCertificate{certFile: certFile, keyFile: keyFile, current: current, loadedAt: time.Now()}, err
}

// reloadIfDue returns the certificate, and rereads its files once per certificateReloadInterval.
func (b *BrowserCertificate) reloadIfDue(log *zap.Logger) tls.Certificate {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.loadedAt) > certificateReloadInterval {
		b.loadedAt = time.Now()
		if renewed, err := tls.LoadX509KeyPair(b.certFile, b.keyFile); err != nil {
			log.Warn("cannot reload the certificate for browsers; keeping the previous one", zap.Error(err))
		} else {
			b.current = renewed
		}
	}
	return b.current
}

// newTLSConfig returns the TLS configuration of the HTTPS port. Members pin the server's own key,
// so they must never see the operator's certificate. Every browser offers application protocols
// (ALPN) in its handshake, and no release of weir does.
func (s *server) newTLSConfig() *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.Link.Key.Certificate}, ClientAuth: tls.RequestClientCert,
	}
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if s.Browser == nil || len(hello.SupportedProtos) == 0 {
			return c, nil
		}
		return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.Browser.reloadIfDue(s.Log)}}, nil
	}
	return c
}
