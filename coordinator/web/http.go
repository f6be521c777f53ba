package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"weir/internal/json"
)

// The endpoints' paths, documented in docs/metrics.md.
const (
	healthPath  = "/healthz"
	readyPath   = "/readyz"
	statusPath  = "/status.json"
	nodePath    = "/node.json"
	metricsPath = "/metrics"
	interimPath = "/interim"
)

// nodeStartingHTTPHeader marks the response of a node that is still starting. Its value is the
// node's ID.
const nodeStartingHTTPHeader = "Weir-Starting"

// shutdownTimeout is how long in-flight requests may take to finish when the node shuts down.
const shutdownTimeout = time.Second

// Serve serves HTTP at l until ctx is done.
func Serve(ctx context.Context, l net.Listener, n Node, c Config) {
	s := &http.Server{
		Handler:           c.handler(n),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          zap.NewStdLog(c.Log.WithOptions(zap.IncreaseLevel(zap.WarnLevel))),
	}
	var cause error
	ended := make(chan struct{})
	go func() {
		cause = s.Serve(l)
		close(ended)
	}()
	select {
	case <-ended:
		c.Log.Error("HTTP server failed; the node continues without it", zap.Error(cause))
		return
	case <-ctx.Done():
	}
	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := s.Shutdown(shutdownCtx); err != nil {
		err = errors.Join(err, s.Close())
		c.Log.Debug("HTTP server shut down with requests in flight", zap.Error(err))
	}
	<-ended
}

// handler routes all of the node's endpoints. Health checks need no credentials.
func (c *Config) handler(n Node) http.Handler {
	guarded := http.NewServeMux()
	guarded.HandleFunc("GET "+statusPath, func(w http.ResponseWriter, r *http.Request) { writeJSON(w, n.Status(r.Context())) })
	guarded.HandleFunc("GET "+nodePath, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, n.Report()) })

	guarded.Handle("GET "+metricsPath, metricsHandler(n))
	guarded.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) { writeHTML(w, buildLivePage(n, r).Write) })
	guarded.HandleFunc("GET /main", func(w http.ResponseWriter, r *http.Request) { writeHTML(w, buildLivePage(n, r).WriteMain) })
	guarded.HandleFunc("POST "+interimPath, func(w http.ResponseWriter, _ *http.Request) {
		if err := n.SaveInterim(); err != nil {
			writeText(w, http.StatusInternalServerError, err.Error())
			return
		}
		writeText(w, http.StatusOK, "saved")
	})

	all := http.NewServeMux()
	all.HandleFunc("GET "+healthPath, func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "up") })
	all.HandleFunc("GET "+readyPath, func(w http.ResponseWriter, r *http.Request) {
		if err := n.Ready(r.Context()); err != nil {
			writeText(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		writeText(w, http.StatusOK, "ready")
	})
	all.Handle("/", c.requireAuth(guarded))
	return withSecurityHeaders(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != healthPath {
			select {
			case <-n.Started():
			case <-time.After(startupWaitTimeout):
				w.Header().Set(nodeStartingHTTPHeader, c.Node)
				writeText(w, http.StatusServiceUnavailable, c.Node+" is starting: it "+n.StartupStep())
				return
			}
		}
		all.ServeHTTP(w, r)
	}))
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}

func writeJSON(w http.ResponseWriter, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		writeText(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(append(text, '\n')) //nolint:errcheck // the requester has disconnected
}

func writeHTML(w http.ResponseWriter, page func(io.Writer) error) {
	var text bytes.Buffer
	if err := page(&text); err != nil {
		writeText(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(text.Bytes()) //nolint:errcheck // the requester has disconnected
}

// startupWaitTimeout is how long a request waits for a node that is still starting.
const startupWaitTimeout = time.Second
