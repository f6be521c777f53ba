package agent

import (
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"
)

func TestOnlyWarningsAndErrorsOfAWorkerLeave(t *testing.T) {
	const at = "2026-01-02T03:04:05.6Z"
	log := `{"level":"info","ts":"` + at + `","msg":"private\nsecond line, private","level":"error"}` + "\n" +
		`{"level":"debug","ts":"` + at + `","msg":"private"}` + "\n" +
		`{"level":"warn","ts":"` + at + `","msg":"slow\tinfo\t","client":3}` + "\n" +
		at + "\tinfo\tprivate, of a worker that an agent of 0.2.0 started\n" +
		at + "\terror\tof the same worker\n" +
		"weir: the trainer did not start\n"
	want := at + "\twarn\tslow\tinfo\t\t{\"client\": 3}\n" + at + "\terror\tof the same worker\nweir: the trainer did not start\n"
	if got := string(formatWorkerLog([]byte(log), zapcore.WarnLevel)); got != want {
		t.Errorf("logs: errors sends\n%s\nwant\n%s", got, want)
	}
	if got := string(formatWorkerLog([]byte(log), zapcore.DebugLevel)); strings.Count(got, "private") != 4 {
		t.Errorf("logs: all sends\n%s", got)
	}
}

func TestANewSiteSendsNoTextAndNoNarrowBins(t *testing.T) {
	for text, omitsText := range map[string]bool{defaultSiteYAML: true, "runs: 1": true, "logs: errors": false, "logs: all": false} {
		s, err := parseSiteConfig("site", []byte(text))
		if p := s.workerPolicy(0); err != nil || p.OmitsText != omitsText || p.BinSamples != 10 || p.Samples != 0 {
			t.Errorf("%.20q gives %+v: %v", text, p, err)
		}
	}
}
