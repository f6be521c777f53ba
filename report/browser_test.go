package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"weir/internal/headless"
	"weir/internal/suite"
	"weir/record"
	"weir/report/chart"
)

// show shows a page at a width and scheme, and measures it.
func show(t *testing.T, b *headless.Browser, path, shot string, width int64, scheme string) headless.PageReport {
	t.Helper()
	b.SetViewport(t, width, scheme)
	must(t, chromedp.Do(b.Ctx, chromedp.Navigate("file://"+path)))
	return b.MeasurePage(t, shot)
}

// samplePages are runs of every kind that a page must be able to show.
func samplePages(t *testing.T) map[string][]*record.Loaded {
	load := func(s sample) *record.Loaded {
		l, err := record.Open(s.folder(t))
		must(t, err)
		return l
	}
	killed := sample{name: "killed", policy: "fedfix", versions: 40}.folder(t)
	must(t, os.Remove(filepath.Join(killed, "summary.json")))
	left, err := record.Open(killed)
	must(t, err)
	four := []*record.Loaded{
		load(sample{policy: "fedavg", versions: 100, bias: 0.1}),
		load(sample{policy: "fedfix", versions: 260, bias: 0.1}),
		load(sample{policy: "fedbuff", versions: 320, bias: 0.7}),
		load(sample{policy: "fedasync", versions: 1500, bias: 0.8}),
	}
	return map[string][]*record.Loaded{
		"fedavg":      four[:1],
		"fedfix":      four[1:2],
		"four":        four,
		"diverged":    {load(sample{name: "diverged", policy: "fedbuff", versions: 30, stopped: "diverged"})},
		"interrupted": {load(sample{name: "interrupted", policy: "fedfix", versions: 30, stopped: "interrupt", bytes: 6360})},
		"killed":      {left},
		"none":        {load(sample{name: "none", versions: 50, none: true, policy: "fedasync"})},
		"initial":     {load(sample{name: "initial", versions: -1})},
		"one-version": {load(sample{name: "one-version", versions: 1})},
		"few-clients": {load(sample{name: "few-clients", clients: 4, inFlight: 3, versions: 12, policy: "fedfix"})},
		"thousand":    {load(sample{name: "thousand", clients: 1000, inFlight: 1000, versions: 60, policy: "fedfix", bias: 0.3})},
		"seeds": {
			load(sample{policy: "fedfix", versions: 40, seed: 1}),
			load(sample{policy: "fedfix", versions: 40, seed: 2}), four[0],
		},
		"unlike": {four[1], left, load(sample{name: "none-2", versions: 5, none: true})},
	}
}

// Every page opens without a complaint and without the network, at the widths of a phone and of a
// desk, in both schemes; its charts have marks inside their boxes and labels that do not cover each
// other.
func TestPagesInABrowser(t *testing.T) {
	b := headless.Open(t)
	dir := t.TempDir()
	for name, runs := range samplePages(t) {
		isSampled := suite.IsFull() || slices.Contains([]string{"seeds", "fedfix", "four"}, name)
		if !suite.ShouldRun(t, name == "seeds") || !isSampled {
			continue
		}
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(dir, name+".html")
			must(t, WriteFile(path, runs, &Target{"test_accuracy", 0.75}))
			checkPage(t, b, path)
		})
	}
	for name, write := range forecastPages() {
		if !suite.ShouldRun(t, false) || !suite.IsFull() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(dir, name+".html")
			must(t, write(path))
			checkPage(t, b, path)
		})
	}
	if said := b.ConsoleErrors(); said != nil {
		t.Errorf("the browser complained: %q", said)
	}
	if asked := b.RequestedURLs(); asked != nil {
		t.Errorf("the page asked the network for %q", asked)
	}
}

func TestPagesInABrowser_Long(t *testing.T) {
	suite.Long(t)
	TestPagesInABrowser(t)
}

// checkPage looks at a page on a phone and on a desk, in both schemes.
func checkPage(t *testing.T, b *headless.Browser, path string) {
	t.Helper()
	name := strings.TrimSuffix(filepath.Base(path), ".html")
	for _, screen := range []struct {
		width  int64
		scheme string
	}{{360, "light"}, {1280, "light"}, {1280, "dark"}} {
		shot := name + "-" + screen.scheme
		if screen.width < 500 {
			shot = name + "-phone"
		}
		l := show(t, b, path, shot, screen.width, screen.scheme)
		l.Check(t, screen.width, screen.scheme)
	}
	bottom, err := chromedp.Run(b.Ctx, chromedp.Evaluate[float64](`document.querySelector("#learning svg")?.getBoundingClientRect().bottom ?? 0`))
	if must(t, err); bottom > 900 {
		t.Errorf("the first learning curve ends at %.0f pixels, below the first screen", bottom)
	}
}

// Pointing at a curve shows its values: those of the run, read back off the scale.
func TestHoverReadsValuesOffTheCurves(t *testing.T) {
	b := headless.Open(t)
	dir := sample{policy: "fedavg", versions: 100}.folder(t)
	must(t, chromedp.Do(b.Ctx, chromedp.Navigate("file://"+filepath.Join(dir, record.ReportFile))))
	tip, err := chromedp.Run(b.Ctx, chromedp.Evaluate[string](`(() => {
		const box = document.querySelector("svg.curves").parentNode.getBoundingClientRect();
		const at = {clientX: box.right, clientY: box.top + 5, bubbles: true};
		document.querySelector(".frame").dispatchEvent(new PointerEvent("pointermove", at));
		return document.getElementById("tip").textContent;
	})()`))
	must(t, err)
	l, err := record.Open(dir)
	must(t, err)
	last := l.Evaluated[len(l.Evaluated)-1]
	accuracy, _ := last.Metrics.Get("test_accuracy")
	want := []string{chart.Number(last.Time) + " s", "evaluation  " + chart.Number(accuracy)}
	for _, w := range want {
		if !strings.Contains(tip, w) {
			t.Errorf("the tip says %q, want %q in it", tip, w)
		}
	}
}
