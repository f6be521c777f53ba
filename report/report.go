package report

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/atomicfile"
	"weir/record"
	"weir/report/chart"
)

//go:embed page
var pageFiles embed.FS

var pageTemplate = template.Must(
	template.New("page.html").Funcs(template.FuncMap{"class": chart.CSSClass}).ParseFS(pageFiles, "page/page.html"))

// page is the data for the template page.html.
type page struct {
	Style         template.CSS
	Script        template.JS
	Hashes        cspHashes // hashes of Style and Script; the page allows no other script or style
	Kicker        string
	Title         string
	Alert         *alert  // a warning shown above everything else; may be nil
	Alarms        []Alert // shown like Alert
	Lede          []string
	Figures       []labelledValue
	Sections      []section
	Source        string
	HasNavigation bool // the page links to its sections
	Live          bool // the page polls its server and updates in place
	Running       bool // the page reloads itself, because its file is rewritten periodically
	Over          bool // the run has finished, so the values are final
}

// CountLeadingSections returns how many sections precede the key statistics: the learning curves do, so
// that they are on the first screen.
func (p page) CountLeadingSections() int {
	if len(p.Sections) > 0 && p.Sections[0].ID == "learning" {
		return 1
	}
	return 0
}

// cspHashes holds the Content-Security-Policy hashes of the page's inline style and script.
type cspHashes struct{ Style, Script string }

type alert struct{ Title, Text string }

// labelledValue is a formatted value with a name and a remark.
type labelledValue struct{ Name, Value, Note string }

// section is one topic of a page. To add a topic, write a function that returns a section, and add
// it to the list in singleRunPage or comparisonPage.
type section struct {
	ID, Title, Note string
	Legend          []legendEntry // shared by all panels
	Panels          []panel
	IsFolded        bool // the reader must open the section, since few need it
}

// foldAway returns the section folded.
func (s section) foldAway() section {
	s.IsFolded = true
	return s
}

// listItem is a name with a sentence. Link is the ID of a section that has more, or empty.
type listItem struct{ Name, Text, Link string }

// panel is a chart, table or text of a section. Empty parts are not shown.
type panel struct {
	Title, Note string
	Wide        bool
	Legend      []legendEntry
	Chart       template.HTML
	Views       []axisView // the same chart along several x axes, of which the page shows one
	Rows        []labelledValue
	Grid        *htmlTable
	Code        string
	Items       []listItem
	Notes       []string // shown as a list below the rest
}

// axisView is a chart along one x axis. Axis is time, bytes or versions, as in style.css.
type axisView struct {
	Axis  string
	Chart template.HTML
}

// newAxisPanel returns a panel that lets the reader choose among the axes. The first is the default.
func newAxisPanel(title string, axes []xAxis, draw func(xAxis) chart.LineChart) panel {
	p := panel{Title: title}
	for _, x := range axes {
		if svg := draw(x).SVG(); svg != "" {
			p.Views = append(p.Views, axisView{x.shortName(), svg})
		}
	}
	return p
}

// legendEntry explains one colour of a chart. Kind is the CSS class that shapes the swatch, such as
// line or faint.
type legendEntry struct {
	Name, Kind string
	Color      int
}

// htmlTable is a table on a page, usually with one row per run.
type htmlTable struct {
	Head  []string
	Rows  [][]cell
	Pager *Pager
}

// transposed returns a copy of the table with rows and columns swapped.
func (g *htmlTable) transposed() *htmlTable {
	t := &htmlTable{Head: []string{""}}
	for _, row := range g.Rows {
		t.Head = append(t.Head, row[0].Text)
	}
	for i, name := range g.Head[1:] {
		turned := []cell{{Text: name}}
		for _, row := range g.Rows {
			turned = append(turned, row[i+1])
		}
		t.Rows = append(t.Rows, turned)
	}
	return t
}

// cell is a table cell. Bar is the length of the bar below its text, in percent.
type cell struct {
	Text   string
	Bar    int
	Color  int
	Swatch bool
	Strong bool
	Links  []link
}

type link struct{ Text, To string }

// loadedRun wraps a loaded run, to add the methods that pages need.
type loadedRun struct{ *record.Loaded }

func wrapRuns(loaded []*record.Loaded) []loadedRun {
	runs := make([]loadedRun, len(loaded))
	for i, l := range loaded {
		runs[i] = loadedRun{l}
	}
	return runs
}

// Write writes a self-contained HTML page about one run, or a comparison of several. target may be
// nil.
func Write(w io.Writer, runs []*record.Loaded, target *Target) error {
	c, err := Compare(runs, target)
	if err != nil {
		return err
	}
	var p page
	if len(runs) == 1 {
		p = singleRunPage(loadedRun{runs[0]}, c)
	} else {
		p = comparisonPage(wrapRuns(runs), c)
	}
	return p.write(w)
}

// write renders the page, with its scripts and style sheets inlined.
func (p page) write(w io.Writer) error {
	scripts := []string{"hover.js", "axis.js"}
	if p.Live {
		scripts = append(scripts, "follow.js")
	}
	if p.Running {
		scripts = append(scripts, "reload.js")
	}
	script, err := concatPageFiles(scripts...)
	if err != nil {
		return err
	}
	style, err := concatPageFiles("chart.css", "style.css")
	if err != nil {
		return err
	}
	p.Style, p.Script = template.CSS(style), template.JS(script)
	p.Hashes = cspHashes{cspHash(style), cspHash(script)}
	return pageTemplate.Execute(w, p)
}

// concatPageFiles concatenates the named files from the embedded folder page.
func concatPageFiles(names ...string) (all []byte, err error) {
	for _, name := range names {
		text, err := pageFiles.ReadFile("page/" + name)
		if err != nil {
			return nil, err
		}
		all = append(all, text...)
	}
	return all, nil
}

func cspHash(text []byte) string {
	sum := sha256.Sum256(text)
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// WriteFile writes the page to a file, atomically.
func WriteFile(path string, runs []*record.Loaded, target *Target) error {
	return writeFile(path, func(w io.Writer) error { return Write(w, runs, target) })
}

// WriteRunning writes the report of the run in dir while the run is in progress. The page reloads
// itself until Finish replaces it.
func WriteRunning(dir string) error {
	l, err := record.Open(dir)
	if err != nil {
		return err
	}
	c, err := Compare([]*record.Loaded{l}, nil)
	if err != nil {
		return err
	}
	p := singleRunPage(loadedRun{l}, c)
	p.Running = true
	p.Alert = &alert{
		"The run goes on.",
		"This page refreshes automatically. If it stops changing, the run may have been killed. To resume it: " + loadedRun{l}.resumeCommand(),
	}
	return writeFile(filepath.Join(dir, record.ReportFile), p.write)
}

func writeFile(path string, write func(io.Writer) error) error {
	if err := atomicfile.Write(path, write); err != nil {
		return fmt.Errorf("writing the report: %w", err)
	}
	return nil
}

// Finish completes a run folder: it writes the model, the summary, and then the report. It returns
// the loaded run.
func Finish(r *record.Run, s record.Summary, m record.Model) (*record.Loaded, error) {
	if err := r.Finish(s, m); err != nil {
		return nil, err
	}
	l, err := record.Open(r.Dir)
	if err != nil {
		return nil, err
	}
	return l, WriteFile(filepath.Join(r.Dir, record.ReportFile), []*record.Loaded{l}, nil)
}

// dropEmptyPanels removes empty panels and columns, and reports whether any remain.
func (s *section) dropEmptyPanels() bool {
	kept := s.Panels[:0]
	for _, p := range s.Panels {
		if p.Grid != nil {
			p.Grid.dropEmptyColumns()
		}
		if p.Chart != "" || p.Views != nil || p.Rows != nil || p.Grid != nil || p.Code != "" || p.Items != nil {
			kept = append(kept, p)
		}
	}
	s.Panels = kept
	return len(kept) > 0
}

func nonEmptySections(sections ...section) []section {
	var kept []section
	for _, s := range sections {
		if s.dropEmptyPanels() {
			kept = append(kept, s)
		}
	}
	return kept
}

// metricLabel returns the readable name of a metric: "test accuracy" for test_accuracy.
func metricLabel(metric string) string { return strings.ReplaceAll(metric, "_", " ") }

// capitalise returns s with its first letter in upper case.
func capitalise(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// describeData describes the data set if all runs share it. The partition among clients is omitted
// if it differs between the runs, as it may depend on the seed.
func describeData(runs []loadedRun) []string {
	whole := func(l loadedRun) string { return l.Summary.Data }
	set := func(l loadedRun) string {
		text, _, _ := strings.Cut(l.Summary.Data, "; ")
		return text
	}
	for _, of := range []func(loadedRun) string{whole, set} {
		text := of(runs[0])
		if text != "" && !slices.ContainsFunc(runs, func(l loadedRun) bool { return of(l) != text }) {
			partition := runs[0].Summary.Partition
			if partition != "" && !slices.ContainsFunc(runs, func(l loadedRun) bool { return l.Summary.Partition != partition }) {
				text += ". Partition " + partition
			}
			return []string{"Data: " + text + "."}
		}
	}
	return nil
}

// mainMetric returns the metric to judge a run by: the trainer's first, else an accuracy or R², else
// the loss, else the first metric recorded. It returns "" if nothing was evaluated.
func (l loadedRun) mainMetric() string {
	names := l.metricNames()
	if own := l.Summary.Measures; len(own) > 0 && slices.Contains(names, own[0]) {
		return own[0]
	}
	for _, is := range []func(string) bool{
		func(n string) bool { return n == "test_accuracy" },
		func(n string) bool { return strings.HasSuffix(n, "accuracy") },
		func(n string) bool { return strings.HasSuffix(n, "_r2") },
		func(n string) bool { return n == "loss" },
		func(string) bool { return true },
	} {
		for _, n := range names {
			if is(n) {
				return n
			}
		}
	}
	return ""
}

// evaluationAt returns the evaluation of the given version, or the last evaluation before it.
func (l loadedRun) evaluationAt(version uint64) record.VersionRow {
	var found record.VersionRow
	for _, v := range l.Evaluated {
		if v.Version > version {
			break
		}
		found = v
	}
	return found
}

// plural formats a count with its noun: 1 version, 93 versions.
func plural(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return chart.Count(n) + " " + noun + "s"
}

// formatShare formats a count with its percentage of a total: 12 (4%).
func formatShare(part, whole uint64) string {
	if whole == 0 {
		return chart.Count(part)
	}
	return fmt.Sprintf("%s (%s)", chart.Count(part), chart.Percent(float64(part)/float64(whole)))
}
