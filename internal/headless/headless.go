// Package headless opens pages in headless Chromium, for tests.
package headless

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"weir/internal/suite"
)

// Browser is a page in headless Chromium, with its error messages and network requests.
type Browser struct {
	Ctx context.Context //nolint:containedctx // chromedp keeps the browser in it

	mu            sync.Mutex
	errors        []string
	requestedURLs []string
}

// Open starts a browser that ends with the test; without Chromium the test is skipped.
func Open(t *testing.T) *Browser {
	t.Helper()
	var binary string
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "chrome", "headless-shell"} {
		if path, err := exec.LookPath(name); err == nil {
			binary = path
			break
		}
	}
	if binary == "" {
		t.Skip("chromium is not on PATH: skipping the browser test")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(binary), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-background-networking", true), chromedp.UserDataDir(t.TempDir()))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	ctx, cancel = context.WithTimeout(ctx, 8*time.Minute) // only guards against a browser that hangs
	t.Cleanup(cancel)
	b := &Browser{Ctx: ctx}
	if err := chromedp.Listen(ctx, b.handleEvent); err != nil {
		t.Fatalf("starting %s: %v", binary, err)
	}
	_, networkErr := chromedp.Call(ctx, network.Enable, network.EnableParams{})
	_, logErr := chromedp.Call(ctx, log.Enable, cdp.Empty{})
	_, runtimeErr := chromedp.Call(ctx, runtime.Enable, cdp.Empty{})
	if err := errors.Join(networkErr, logErr, runtimeErr); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *Browser) handleEvent(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *log.EventEntryAdded:
		b.errors = append(b.errors, e.Entry.Text)
	case *runtime.EventExceptionThrown:
		b.errors = append(b.errors, e.ExceptionDetails.Text)
	case *runtime.EventConsoleAPICalled:
		b.errors = append(b.errors, "console."+string(e.Type))
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, "file:") && !strings.HasPrefix(e.Request.URL, "data:") {
			b.requestedURLs = append(b.requestedURLs, e.Request.URL)
		}
	}
}

// ConsoleErrors returns everything that the page has logged, thrown or printed so far.
func (b *Browser) ConsoleErrors() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.errors)
}

// RequestedURLs returns the addresses that the page has requested so far, except file: and data:
// addresses.
func (b *Browser) RequestedURLs() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requestedURLs)
}

// SetViewport sets the viewport's width and the preferred colour scheme, "light" or "dark".
func (b *Browser) SetViewport(t *testing.T, width int64, scheme string) {
	t.Helper()
	_, sizeErr := chromedp.Call(b.Ctx, emulation.SetDeviceMetricsOverride,
		emulation.SetDeviceMetricsOverrideParams{Width: width, Height: 900, DeviceScaleFactor: 1, Mobile: width < 500})
	_, schemeErr := chromedp.Call(b.Ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	if err := errors.Join(sizeErr, schemeErr); err != nil {
		t.Fatal(err)
	}
}

// MeasurePage measures the page in its current state. If WEIR_TOOLS has axe-core, it also runs the
// accessibility checks. With go test -artifacts, it saves a screenshot.
func (b *Browser) MeasurePage(t *testing.T, screenshotName string) PageReport {
	t.Helper()
	l, err := chromedp.Run(b.Ctx, chromedp.Evaluate[PageReport](measureScript))
	if err == nil {
		l.Barriers, err = b.findAccessibilityViolations()
	}
	if err != nil {
		t.Fatal(err)
	}
	if keeps := flag.Lookup("test.artifacts"); keeps == nil || keeps.Value.String() != "true" {
		return l
	}
	picture, err := chromedp.Run(b.Ctx, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(filepath.Join(t.ArtifactDir(), screenshotName+".png"), picture, 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (b *Browser) findAccessibilityViolations() ([]string, error) {
	path := suite.FindTool("axe-core/package/axe.min.js")
	if path == "" {
		return nil, nil
	}
	script, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return chromedp.Run(b.Ctx, chromedp.Evaluate[[]string](string(script)+`;
		axe.run(document, {resultTypes: ["violations"]}).then(r => r.violations
			.filter(v => v.impact == "serious" || v.impact == "critical")
			.map(v => v.help + ": " + v.nodes[0].html.slice(0, 200)))`, chromedp.EvalAwaitPromise))
}

// PageReport holds the layout measurements of a page.
type PageReport struct {
	Overflow int      // pixels by which the page is wider than the window
	Paper    string   // background colour
	Ink      string   // text colour
	Charts   int      // number of svg.chart elements
	Empty    []string // charts without marks, or of no size
	Outside  []string // charts with marks outside their bounds
	Covered  []string // labels that overlap each other
	Barriers []string // serious accessibility violations that axe found
	Text     string   // all visible text
}

// measureScript runs in the page and returns a PageReport.
const measureScript = `(() => {
	const overlap = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 3 && b.top < a.bottom - 3;
	const style = getComputedStyle(document.body);
	const l = {Overflow: document.documentElement.scrollWidth - window.innerWidth, Paper: style.backgroundColor, Ink: style.color,
		Charts: 0, Empty: [], Outside: [], Covered: [], Text: document.body.innerText};
	const views = document.querySelectorAll(".view"); // also measure the charts along the axes that are not chosen
	views.forEach(v => v.style.display = "block");
	for (const svg of document.querySelectorAll("svg.chart")) {
		l.Charts++;
		const name = svg.getAttribute("aria-label"), box = svg.getBoundingClientRect();
		const marks = [...svg.querySelectorAll("path, rect, circle")].map(m => m.getBoundingClientRect());
		if (box.width < 100 || box.height < 10 || !marks.some(m => m.width + m.height > 1)) l.Empty.push(name);
		const outside = m => m.left < box.left - 6 || m.right > box.right + 6 || m.top < box.top - 6 || m.bottom > box.bottom + 6;
		if (marks.some(outside)) l.Outside.push(name);
		const ticks = [...svg.querySelectorAll("text.tick, text.value, text.title")];
		for (let i = 0; i < ticks.length; i++)
			for (let j = 0; j < i; j++)
				if (overlap(ticks[i].getBoundingClientRect(), ticks[j].getBoundingClientRect()))
					l.Covered.push(name + ": " + ticks[i].textContent + " and " + ticks[j].textContent);
	}
	views.forEach(v => v.removeAttribute("style"));
	return l;
})()`

// Check fails the test unless the page fits its window, with legible charts, in the colours of its
// scheme, and without formatting errors such as NaN in its text.
func (l PageReport) Check(t *testing.T, width int64, scheme string) {
	t.Helper()
	if l.Overflow > 0 {
		t.Errorf("width %d, %s scheme: the page overflows by %d pixels", width, scheme, l.Overflow)
	}
	if len(l.Empty)+len(l.Outside)+len(l.Covered) > 0 {
		t.Errorf("width %d, %s scheme: empty charts %q, marks out of bounds %q, overlapping labels %q",
			width, scheme, l.Empty, l.Outside, l.Covered[:min(3, len(l.Covered))])
	}
	if len(l.Barriers) > 0 {
		t.Errorf("width %d, %s scheme: accessibility violations %q", width, scheme, l.Barriers)
	}
	if want := map[string]string{"light": "rgb(252, 252, 250)", "dark": "rgb(20, 22, 26)"}[scheme]; l.Paper != want || l.Ink == l.Paper {
		t.Errorf("%s scheme: unexpected colours: text %s on background %s", scheme, l.Ink, l.Paper)
	}
	for _, bad := range []string{"NaN", "Inf", "%!", "<nil>", "ZgotmplZ"} {
		if strings.Contains(l.Text, bad) {
			t.Errorf("the page contains %q: %s", bad, excerptAround(l.Text, bad))
		}
	}
}

func excerptAround(text, word string) string {
	i := strings.Index(text, word)
	return text[max(0, i-60):min(len(text), i+60)]
}
