package transport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"weir/protocol"
)

// Message is a received message. The receiver owns its bytes.
type Message struct {
	Subject string
	Reply   string // reply subject; empty if the sender expects no reply
	Data    []byte
}

// Sender returns the sender of a message to the nodes: the last token of its subject.
func (m Message) Sender() string { return m.Subject[strings.LastIndexByte(m.Subject, '.')+1:] }

// HasValidReply reports whether m's reply subject is empty or in the sender's own inbox. A node may
// publish on subjects that workers may not, so an arbitrary reply subject would let a sender
// publish there through the node.
func (m Message) HasValidReply() bool {
	return m.Reply == "" || strings.HasPrefix(m.Reply, inboxPrefix(m.Sender())+".")
}

// Conn is a connection to a run's message bus. Its methods may be called concurrently.
type Conn interface {
	// Publish sends data to the current subscribers of subject. It does not wait for them, and
	// copies data.
	Publish(subject string, data []byte) error
	// Request publishes data and waits for one reply. It returns ErrNoResponders if there are no
	// subscribers, and ctx's error after a timeout.
	Request(ctx context.Context, subject string, data []byte) ([]byte, error)
	// Subscribe calls handle with the messages of subject, in order and one at a time, until the
	// subscription or the connection is closed. If group is not empty, each message reaches only
	// one subscriber of the group. A subscriber that falls too far behind loses messages.
	Subscribe(subject, group string, handle func(Message)) (Subscription, error)
	// SwitchServer reconnects to another server, if there is one, since the current server may be
	// partitioned from the others without knowing it. Messages in flight may be lost.
	SwitchServer()
	// Close ends all subscriptions and waits for their handlers. It may be called twice.
	Close() error
}

// Subscription is one subscription of a Conn.
type Subscription interface {
	// Close ends the subscription and drops waiting messages. It may be called twice, also by the
	// handler.
	Close() error
}

// Errors of a Conn.
var (
	ErrNoResponders = errors.New("transport: no responders: nothing is subscribed to the subject, or the connection is down")
	ErrClosed       = errors.New("transport: connection closed")
)

// MaxPendingBytes limits the bytes queued for a subscriber: the full send windows of 32 clients.
const MaxPendingBytes = 32 * protocol.MaxInFlight * 256 << 10

// maxPendingMessages limits the number of messages queued for a subscriber.
const maxPendingMessages = 1 << 16

// CheckMessage returns an error if NATS would reject the subject or the size of a message.
func CheckMessage(subject string, data []byte) error {
	if subject == "" || strings.ContainsAny(subject, " \t\r\n*>") {
		return fmt.Errorf("transport: cannot publish on the invalid subject %q", subject)
	}
	if len(data) > protocol.MaxMessage {
		return fmt.Errorf("transport: a message of %d bytes on %s exceeds the limit of %d bytes", len(data), subject, protocol.MaxMessage)
	}
	return nil
}
