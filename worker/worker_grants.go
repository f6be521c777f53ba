package worker

import (
	"time"

	"weir/protocol"
)

// uploadGrant is the leader's permission to send the frames of a client's outgoing update. The zero value
// allows all frames: small updates need no grant.
type uploadGrant struct {
	isRequired bool
	frames     int       // that may be sent, counted from the first
	requestAt  time.Time // when a client that can send nothing asks again
	unanswered int       // requests since the leader's last answer
}

func (g *uploadGrant) allowsFrame(index int) bool { return !g.isRequired || index < g.frames }

// recordAnswer takes a grant, or with 0 frames any other sign that the leader knows of the update.
func (g *uploadGrant) recordAnswer(frames int) {
	g.frames, g.unanswered, g.requestAt = max(g.frames, frames), 0, time.Now().Add(protocol.ResendAfter)
}

// recordRequest backs off exponentially while the leader does not answer.
func (g *uploadGrant) recordRequest() {
	g.requestAt = time.Now().Add(protocol.ResendAfter << min(g.unanswered, 2))
	g.unanswered++
}

// revoke makes the client ask before it sends a frame again. The request follows the frames that seem lost,
// so a leader that is only slow gets none of them twice.
func (g *uploadGrant) revoke() { g.frames, g.requestAt = 0, time.Time{} }

// awaitsGrant reports whether c has frames left, none in flight, and no permission for the next.
func (c *hostedClient[T]) awaitsGrant() bool {
	return c.sentFrames < len(c.frames) && c.sentFrames == c.ackedFrames && !c.grant.allowsFrame(c.sentFrames)
}
