package transport

import (
	"context"
	"strconv"
	"strings"
	"time"

	"weir/protocol"
)

// Subjects builds the NATS subjects of a run. They contain the run's name and ID, so no message
// reaches another run. Subjects addressed to the nodes end with the sender's name, and the NATS
// server lets only that sender publish there.
type Subjects struct {
	prefix string // prefix of the subjects of all runs of this name
	runID  string // the run ID, or * for all runs of this name
	sender string // the sender of messages to the nodes, or * for all
}

// NewSubjects returns wildcard subjects for all runs of a name, for subscribing. Use WithRun to
// publish. Characters of the name other than letters, digits, - and _ are replaced by _.
func NewSubjects(name string) Subjects { return Subjects{"weir." + Token(name) + ".", "*", "*"} }

// RunName returns the run's name as it appears in subjects.
func (s Subjects) RunName() string {
	return strings.TrimSuffix(strings.TrimPrefix(s.prefix, "weir."), ".")
}

// WithRun returns the subjects of the run with the given ID.
func (s Subjects) WithRun(runID string) Subjects { return Subjects{s.prefix, Token(runID), s.sender} }

// WithSender returns the subjects on which the named sender publishes to the nodes.
func (s Subjects) WithSender(name string) Subjects { return Subjects{s.prefix, s.runID, Token(name)} }

// Token sanitises name for use as one token of a NATS subject.
func Token(name string) string {
	sanitise := func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' {
			return r
		}
		return '_'
	}
	return strings.Map(sanitise, name)
}

func (s Subjects) join(parts ...string) string {
	return s.prefix + s.runID + "." + strings.Join(parts, ".")
}

// Beat returns the subject of the leader's heartbeats, which all runs of the name share.
func (s Subjects) Beat() string { return s.prefix + "beat" }

// Update returns the subject of a client's frames from one process of a worker.
func (s Subjects) Update(client uint32, process string) string {
	return s.join("update", strconv.FormatUint(uint64(client), 10), process, s.sender)
}

// Updates returns a wildcard that matches the Update subjects of all clients.
func (s Subjects) Updates() string { return s.join("update", "*", "*", s.sender) }

// ParseUpdate extracts the client and the process from a subject that Updates matches.
func (s Subjects) ParseUpdate(subject string) (client uint32, process string, ok bool) {
	rest, hasPrefix := strings.CutPrefix(subject, s.prefix)
	_, rest, _ = strings.Cut(rest, ".") // skip the run ID, which the subscription has already matched
	rest, update := strings.CutPrefix(rest, "update.")
	digits, rest, _ := strings.Cut(rest, ".")
	process, _, hasSender := strings.Cut(rest, ".")
	id, err := strconv.ParseUint(digits, 10, 32)
	return uint32(id), process, hasPrefix && update && hasSender && err == nil
}

// Hello returns the subject of a worker's heartbeats.
func (s Subjects) Hello() string { return s.join("hello", s.sender) }

// Result returns the subject on which a worker sends the results of a task.
func (s Subjects) Result() string { return s.join("result", s.sender) }

// Worker returns the subject of the notifications to one process of a worker.
func (s Subjects) Worker(worker, process string) string {
	return s.join("worker", Token(worker), process)
}

// Fetch returns the subject of model download requests that any node may answer.
func (s Subjects) Fetch() string { return s.join("fetch", s.sender) }

// FetchFrom returns the subject of model download requests to one specific node.
func (s Subjects) FetchFrom(node string) string { return s.join("part", Token(node), s.sender) }

// Control returns the subject of an operator's commands.
func (s Subjects) Control() string { return s.join("control", s.sender) }

// Ban returns the subject on which a node tells all nodes to ban a worker.
func (s Subjects) Ban() string { return s.join("bar") }

// heartbeatWaitPerServer is how long AwaitHeartbeat listens at one server: several heartbeats.
const heartbeatWaitPerServer = 2 * time.Second

// AwaitHeartbeat returns the next leader heartbeat of any run of this name. It tries the servers in
// turn, since a new or partitioned node receives no heartbeats.
func (s Subjects) AwaitHeartbeat(ctx context.Context, conn Conn) (protocol.Beat, error) {
	beats := make(chan protocol.Beat, 1)
	subscription, err := conn.Subscribe(s.Beat(), "", func(m Message) {
		var b protocol.Beat
		if protocol.Decode(m.Data, &b) != nil || b.Listening {
			return
		}
		select {
		case beats <- b:
		default: // one heartbeat is enough
		}
	})
	if err != nil {
		return protocol.Beat{}, err
	}
	defer subscription.Close()
	tick := time.NewTicker(heartbeatWaitPerServer)
	defer tick.Stop()
	for {
		select {
		case b := <-beats:
			return b, nil
		case <-tick.C:
			conn.SwitchServer()
		case <-ctx.Done():
			return protocol.Beat{}, ctx.Err()
		}
	}
}
