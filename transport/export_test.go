package transport

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// NATS is the client of a connection that Dial made.
func NATS(c Conn) *nats.Conn { return c.(*natsConn).nats }

// NATS is the embedded server.
func (s *Server) NATS() *server.Server { return s.nats }

// DisableWriteTimeout lets writes block for the rest of a test, which must not be parallel.
func DisableWriteTimeout(t *testing.T) {
	usual := writeStallTimeout
	writeStallTimeout = time.Hour
	t.Cleanup(func() { writeStallTimeout = usual })
}
