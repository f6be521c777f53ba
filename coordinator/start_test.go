package coordinator

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

// A node whose disk keeps it from starting is alive for its supervisor, and says what it does.
func TestStartingNodeAnswers(t *testing.T) {
	s := newHTTPLab(t, loadConfig(t, onSite), 1)
	reached, slow := make(chan struct{}, 1), make(chan struct{})
	defer close(slow)
	s.conf = func(c *Config) {
		c.Dir = filepath.Join(s.dir, c.Node)
		c.diskWriteHook = func() error {
			select {
			case reached <- struct{}{}:
			default:
			}
			<-slow
			return nil
		}
	}
	url := s.startNodes()[0]
	<-reached
	if status, text := get(t, url+"/healthz"); status != http.StatusOK {
		t.Errorf("/healthz: %d %s", status, text)
	}
	if status, text := get(t, url+"/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(text, "it is reading its log") {
		t.Errorf("/readyz: %d %s", status, text)
	}
}
