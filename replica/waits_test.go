package replica

import (
	"bytes"
	"testing"

	"weir/ledger"
	"weir/protocol"
)

func TestWaitsSurviveTheLog(t *testing.T) {
	plain := Admission{Command: ledger.Command{Kind: ledger.Admit}, Before: 3, Frame: []byte("frame")}
	waiting := plain
	waiting.Report.Waits = protocol.Waits{Process: 1, Evaluation: 2, Function: 3}
	got, err := DecodeAdmission(waiting.Append(nil)[1:])
	if err != nil || got.Report.Waits != waiting.Report.Waits || got.Before != 3 || string(got.Frame) != "frame" {
		t.Errorf("%+v, %v", got, err)
	}
	claimed := plain
	if claimed.Report.ProcessWait = 5; !bytes.Equal(claimed.Append(nil), plain.Append(nil)) {
		t.Error("a worker's report alone has changed the entry, which nodes of earlier releases must read")
	}
}

func TestEqualEpochsWithoutSamplesAreEqualWork(t *testing.T) {
	shares, work := []float64{.25, .75}, []LocalWork{{Rounds: 1, Steps: 10}, {Rounds: 1, Steps: 30}}
	if weighed := weighSharesByWork(shares, shares, fillInSamples(work)); weighed != nil {
		t.Errorf("the shares are %v", weighed)
	}
}
