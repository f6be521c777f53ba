package report

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/record"
	"weir/simulate"
)

// simulateBriefly records a short run of a small model.
func simulateBriefly(t *testing.T, sets ...string) *record.Loaded {
	t.Helper()
	cfg, err := config.New(append([]string{
		"problem={model: {kind: logistic, intercept: false}}", "clients={count: 8, concurrency: 6}", "local.steps=2", "stop.versions=12",
		"evaluate.every=6",
	}, sets...)...)
	must(t, err)
	folder, err := record.Create(filepath.Join(t.TempDir(), "run"), cfg.WrittenForSimulation())
	must(t, err)
	result, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: folder})
	must(t, err)
	l, err := Finish(folder, result.Summary, result.Model)
	must(t, err)
	return l
}

func TestRowsAreNamedByTheVariedKey(t *testing.T) {
	base := []string{"aggregate.kind=fedavg", "compress.kind=topk"}
	runs := []*record.Loaded{simulateBriefly(t, append(base, "outer.kind=sgd")...), simulateBriefly(t, append(base, "outer.kind=adam")...)}
	c, err := Compare(runs, nil)
	must(t, err)
	if c.Pools[0].Label != "sgd" || c.Pools[1].Label != "adam" {
		t.Errorf("the rows are %s and %s", c.Pools[0].Label, c.Pools[1].Label)
	}
	for _, want := range []string{"aggregate.memory also differs: mean in sgd; none in adam.", "compress.feedback also differs: econtrol in sgd; ec in adam."} {
		if !strings.Contains(strings.Join(c.Notes(), "\n"), want) {
			t.Errorf("no note says %q: %q", want, c.Notes())
		}
	}

	p := Picture{File: "a.svg", Title: "<T> 😀", Against: "time", Runs: []string{"sgd", "adam"}}
	svg, err := c.DrawPicture(runs, p)
	must(t, err)
	for decoder := xml.NewDecoder(bytes.NewReader(svg)); err == nil; {
		_, err = decoder.Token()
	}
	text := string(svg)
	if !errors.Is(err, io.EOF) || strings.Contains(text, "var(") || strings.Contains(text, "<style") ||
		!strings.Contains(text, "stroke-dasharray") ||
		!strings.Contains(text, ">test accuracy<") || !strings.Contains(text, ">virtual time (s)<") {
		t.Errorf("%v:\n%s", err, svg)
	}
	p.File = "a.pdf"
	pdf, err := c.DrawPicture(runs, p)
	must(t, err)
	again, _ := c.DrawPicture(runs, p)
	if !bytes.HasPrefix(pdf, []byte("%PDF-")) || !bytes.Contains(pdf, []byte("/FontFile2")) || !bytes.Equal(pdf, again) {
		t.Errorf("the PDF has %d bytes, and %d the next time", len(pdf), len(again))
	}
}

func TestRecordHasTheDiscount(t *testing.T) {
	l := simulateBriefly(t, "aggregate.kind=fedasync", "staleness={kind: polynomial, a: 0.5}", "selection.kind=heteroselect")
	sum, n := 0.0, 0.0
	for _, u := range l.Updates {
		if want := 1 / math.Sqrt(1+float64(u.Staleness)); math.Abs(u.Discount-want) > 1e-12 {
			t.Errorf("staleness %d has the discount %v, want %v", u.Staleness, u.Discount, want)
		}
		sum, n = sum+u.Discount, n+1
	}
	if d := l.Summary.Staleness.Discount; d == nil || d.Min == 1 || math.Abs(d.Mean-sum/n) > 1e-12 {
		t.Errorf("the summary has %+v, and the rows a mean of %v", d, sum/n)
	}
	var page strings.Builder
	must(t, Write(&page, []*record.Loaded{l}, nil))
	for _, want := range []string{
		"What each method did", "polynomial staleness discount", "Discount against staleness", "HeteRo-Select", "<nav",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if strings.Contains(page.String(), `data-name="speed"`) {
		t.Error("the page plots a part of the score whose weight is 0")
	}
}

func TestBiasCountsUnequalSteps(t *testing.T) {
	base := []string{
		"aggregate.kind=fedavg", "clients={count: 2, concurrency: 2, speed: {kind: two-class, slow: 0.5, factor: 10}}",
		"problem.partition.kind=iid",
	}
	// With one step against ten, the slow client has 1/11 of the model and half of the data.
	b := simulateBriefly(t, append(base, "local.steps_by_speed=10")...).Summary.Bias
	if math.Abs(b.TotalVariation-(0.5-1./11)) > 1e-9 || b.OfWeights == nil || *b.OfWeights > 1e-9 {
		t.Errorf("unequal steps: %+v", b)
	}
	// Equal epochs are equal work, however unequal the clients' sizes.
	equal := simulateBriefly(t, "aggregate.kind=fedavg", "clients.concurrency=8", "local.epochs=0.1")
	if b := equal.Summary.Bias; b.TotalVariation > 1e-9 || b.OfWeights != nil {
		t.Errorf("equal epochs: %+v", b)
	}
}

func TestColumnsHaveSensibleDigits(t *testing.T) {
	of := func(mean, deviation float64) Estimate { return Estimate{Mean: mean, Error: deviation, N: 3, Of: 3} }
	for want, column := range map[string][]Estimate{
		"1.00|0.01":                   {of(1, 0), of(0.01348167, 0.00000015)},
		"0.856 ± 0.001|0.800 ± 0.020": {of(0.85551, 0.0012), of(0.8, 0.02)},
		"242|0.40":                    {of(242.3, 0.01), of(0.4, 0)},
		"2|8|–":                       {of(2, 0), of(8, 0), {Of: 3}},
		"3e-12|0.500":                 {of(3e-12, 0), of(0.5, 0)},
	} {
		if got := strings.Join(formatColumn(column, 3), "|"); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestSlowWorkersAreNamedDuringARun(t *testing.T) {
	worker := func(name string, seconds float64, samples uint64) record.Worker {
		return record.Worker{Name: name, Rounds: 10, ComputeSeconds: seconds, Samples: samples}
	}
	got := DescribeSlowWorkers([]record.Worker{
		worker("a", 3, 100), worker("slow", 21, 100), worker("b", 3, 100), worker("large", 30, 1000),
	})
	if len(got) != 1 || !strings.HasPrefix(got[0], "Worker slow computes slowly") || slices.Contains(got, "") {
		t.Errorf("%q", got)
	}
}
