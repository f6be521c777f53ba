package coordinator

import (
	"bytes"
	"testing"

	"weir/replica"
)

// A large result enters the log in chunks, each of which says where it belongs and how much follows.
func TestRuleRunnerProposesAResultInChunks(t *testing.T) {
	loop := new(recordingLoop)
	r := &ruleRunner[float32]{loop: loop, proposer: newBatchProposer(nil)}
	answer := bytes.Repeat([]byte("abc"), resultChunkBytes-1)
	r.proposeResult(t.Context(), 4, answer)
	var joined []byte
	for _, e := range loop.proposed {
		c := e.(replica.Combined)
		if c.Version != 4 || int(c.At) != len(joined) || int(c.At+c.Rest)+len(c.Part) != len(answer) {
			t.Errorf("a chunk of version %d has %d bytes at %d, before %d more", c.Version, len(c.Part), c.At, c.Rest)
		}
		joined = append(joined, c.Part...)
	}
	if len(loop.proposed) != 3 || !bytes.Equal(joined, answer) {
		t.Errorf("%d chunks have %d of %d bytes", len(loop.proposed), len(joined), len(answer))
	}
}
