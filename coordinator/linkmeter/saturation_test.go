package linkmeter

import "testing"

func TestSaturationNeedsWaitingCommitsAndAPlateau(t *testing.T) {
	for name, c := range map[string]struct {
		commitLag, sendsEvery, proposedBytes uint64 // the first two in samples
		want                                 float64
	}{
		"a full link":                        {10, 1, 10_000, 2e6},
		"steady traffic to distant nodes":    {2, 1, 10_000, 0},
		"slow followers on an idle link":     {10, 20, 10_000, 0},
		"slow followers among other traffic": {10, 1, 100, 0},
	} {
		var d SaturationDetector
		s := LeaderSample{LastIndex: 100}
		measure := func(lag uint64) (rate float64) {
			for i := range uint64(windowSamples + 1) {
				s.At, s.LastIndex, s.ProposedBytes = s.At.Add(SampleInterval), s.LastIndex+1, s.ProposedBytes+c.proposedBytes
				if s.CommitIndex = s.LastIndex - lag; i%c.sendsEvery == 0 {
					s.SentBytes += 50_000
				}
				rate = d.AddSample(s)
			}
			return rate
		}
		if during, after := measure(c.commitLag), measure(0); during != c.want || after != 0 {
			t.Errorf("%s: full at %v bit/s, and afterwards at %v; want %v and 0", name, during, after, c.want)
		}
	}
}
