package report

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"weir/internal/headless"
	"weir/record"
)

func TestThePageBeginsWithCauseAndCurves(t *testing.T) {
	l, err := record.Open(sample{policy: "fedavg", versions: 40}.folder(t))
	must(t, err)
	l.Summary.Kind, l.Summary.Workers = "cluster", []record.Worker{{Name: "w0"}, {Name: "w1"}, {Name: "w2"}}
	l.Summary.Events = []record.Event{{Kind: record.LeaderElected, Machine: "node-1"}, {Time: 3, Kind: record.WorkerLost, Machine: "w2"}}
	for i := range l.Updates {
		u := &l.Updates[i]
		u.Worker, u.Samples, u.Started, u.Finished = 1+u.Client%3, 1, u.Assigned, u.Assigned+1
		if u.Worker == 2 {
			u.Finished += 9
		}
		u.Arrived = u.Finished
	}
	var page bytes.Buffer
	must(t, Write(&page, []*record.Loaded{l}, nil))
	rest := page.String()
	for _, want := range []string{`"lede">Worker w1 computes slowly`, `id="learning"`, "worker lost", `id="machines"`} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order", want)
		}
	}
}

func TestAChartHasAChoiceOfAxis(t *testing.T) {
	b := headless.Open(t)
	dir := sample{policy: "fedavg", versions: 40}.folder(t)
	must(t, chromedp.Do(b.Ctx, chromedp.Navigate("file://"+filepath.Join(dir, record.ReportFile))))
	for axis, want := range map[string]string{"bytes": "against bytes up and down", "versions": "against versions", "time": "time"} {
		shown, err := chromedp.Run(b.Ctx, chromedp.Evaluate[[]string](`document.querySelector("button[value=`+axis+`]").click();
			[...document.querySelector("#learning .panel").querySelectorAll("svg.chart")]
				.filter(c => c.checkVisibility()).map(c => c.ariaLabel)`))
		if must(t, err); len(shown) != 1 || !strings.HasSuffix(shown[0], want) {
			t.Errorf("%s: the panel shows %q", axis, shown)
		}
	}
}
