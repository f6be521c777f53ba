package coordinator

import (
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/coordinator/web"
	"weir/internal/suite"
	"weir/replica"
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

// A node that is restarted with another config exits, and is never ready before.
func TestNodeWithAnotherConfigIsNeverReady_Long(t *testing.T) {
	suite.Long(t)
	s := newHTTPLab(t, loadConfig(t, onSite), 3)
	s.conf = func(c *Config) { c.Dir = filepath.Join(s.dir, c.Node) }
	urls := s.startNodes()
	s.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
	id := s.ids[2]
	statusUntil(t, urls[2], "version 1", func(s *web.Status) bool { return s.Version > 0 })
	s.stopOne(s.nodes, id, s.nodes[id])
	time.Sleep(1500 * time.Millisecond) // the leader then sends entries more rarely than heartbeats
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.cfg.Local.LR *= 2
	s.serveNode(id, listener)
	restarted := s.nodes[id]
	delete(s.nodes, id)
	for { // until it closes its port
		answer, err := http.Get("http://" + listener.Addr().String() + "/readyz")
		if err != nil {
			break
		}
		if answer.Body.Close(); answer.StatusCode == http.StatusOK {
			t.Error("the node says that it is ready")
			break
		}
		time.Sleep(2 * time.Millisecond)
	}
	if err := <-restarted.done; !errors.Is(err, replica.ErrOtherRun) {
		t.Errorf("the node has ended with %v", err)
	}
}
