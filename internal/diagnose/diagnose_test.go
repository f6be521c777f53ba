package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/finding"
	"weir/record"
)

func newSeries(isLarger bool, values ...float64) *record.Series {
	s := &record.Series{Larger: isLarger}
	for version, v := range values {
		s.Add(uint64(version), v)
	}
	return s
}

// Each curve has the kinds that are found at its last value, and then at the run's end.
func TestCurves(t *testing.T) {
	cfg := config.Default()
	for _, c := range []struct {
		name, metric string
		values       []float64
		want         string
	}{
		{"learns", "test_accuracy", []float64{.1, .5, .6, .7}, ""},
		{"collapse", "test_accuracy", []float64{.1, .7, .5, .4, .37}, "fallen_back"},
		{"two bad values", "test_accuracy", []float64{.1, .7, .69, .4, .37}, "fallen_back"},
		{"small dips", "test_accuracy", []float64{.1, .7, .6, .6, .6}, ""},
		{"noise of a low gain", "test_accuracy", []float64{.9, .91, .9, .89, .9}, ""},
		{"best at the start", "test_accuracy", []float64{.5, .49, .48, .47}, "never_improved"},
		{"rising loss", "loss", []float64{4, 2, 2.6, 2.8, 3}, "fallen_back"},
		{"never better", "loss", []float64{4, 5, 6, 7, 8}, "never_improved"},
		{"worse than at first", "loss", []float64{4, 3, 3, 5}, "fallen_back"},
		{"exploding", "loss", []float64{4, .5, 9, 9, 9}, "fallen_back loss_risen"},
		{"noise around 0", "loss", []float64{1.4, .0016, .013, .013, .013}, ""},
		{"flat", "loss", []float64{4, 3.999, 4, 4}, "never_improved"},
		{"flat, but too short", "loss", []float64{4, 4, 4}, ""},
		{"starts at the optimum", "loss", []float64{0, 0, 0, 0}, ""},
	} {
		series := newSeries(c.metric != "loss", c.values...)
		found := []finding.Finding{CheckFall(&cfg, c.metric, series, 9)}
		summary := record.Summary{Metrics: map[string]record.Metric{c.metric: series.Metric()}, Measures: []string{c.metric}}
		found = append(found, Curves{&cfg, &summary, map[string]*record.Series{c.metric: series}, found[0].Kind != ""}.CheckLearning())
		var kinds []string
		for _, f := range finding.Select(found...) {
			kinds = append(kinds, string(f.Kind))
		}
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestRisenLoss(t *testing.T) {
	for _, c := range []struct {
		name  string
		m     record.Metric
		warns bool
	}{
		{"risen", record.Metric{Best: .48, Final: 3.76, Last10Mean: 3}, true},
		{"one spike", record.Metric{Best: .48, Final: 3.76, Last10Mean: .8}, false},
		{"overfitted", record.Metric{Best: .48, Final: 1, Last10Mean: 1}, false},
		{"noise around 0", record.Metric{Best: 1e-9, Final: 1e-6, Last10Mean: 1e-6}, false},
		{"no direction", record.Metric{Best: .48, Final: 3.76, Last10Mean: 3, Neutral: true}, false},
	} {
		c.m.Evaluations = 20
		curves := Curves{Config: new(config.Default()), Summary: &record.Summary{Metrics: map[string]record.Metric{"error": c.m}}}
		got := curves.checkLossIncrease().String()
		if strings.HasPrefix(got, "error has risen to 3.76 from its best of 0.48") != c.warns || !c.warns && got != "" {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}

func TestStoppedImproving(t *testing.T) {
	for name, c := range map[string]struct {
		slope, noise float64 // of a loss, for each evaluation
		evaluations  int
		isLarger     bool
		want         bool
	}{
		"flat and noisy":      {slope: -0.001, noise: 0.05, evaluations: 80, want: true},
		"converged":           {noise: 4.4e-16, evaluations: 80},
		"rising":              {slope: 0.01, evaluations: 80, want: true},
		"falling, with noise": {slope: -0.01, noise: 0.05, evaluations: 80},
		"falling slowly":      {slope: -1e-5, evaluations: 300},
		"a rising accuracy":   {slope: 0.01, evaluations: 80, isLarger: true},
		"too few evaluations": {slope: 0.01, evaluations: 11},
	} {
		s := record.Series{Larger: c.isLarger}
		for i := range c.evaluations {
			s.Add(uint64(i), 2+c.slope*float64(i)+c.noise*float64(i%2))
		}
		if got := measureStall(&s) != nil; got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestClientsWhoseUpdatesAreTooLargeAreNamed(t *testing.T) {
	shares := []float64{.36, .04, .1, .1, .1, .1, .1, .1}
	for _, c := range []struct {
		refused, committed []uint64
		want               string
	}{
		{nil, make([]uint64, 8), ""},
		{[]uint64{3, 2}, []uint64{3, 0, 9, 9, 9, 9, 9, 9}, ""},
		{
			[]uint64{5},
			[]uint64{1, 9, 9, 9, 9, 9, 9, 9},
			"client 0, with 36% of the data, barely contributes to the model: 5 updates were refused as too large, and 1 committed; ",
		},
		{
			[]uint64{5, 3, 0, 4, 4, 4, 4, 4},
			make([]uint64, 8),
			"clients 0, 1, 3, 4, 5 and 2 more, with 90% of the data, barely contribute to the model: 28 ",
		},
	} {
		got := Participation{Committed: c.committed, Shares: shares}.checkUnderrepresented(finding.MostlyRefused, c.refused).String()
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v refused, %v committed: %q, want %q", c.refused, c.committed, got, c.want)
		}
	}
}

func TestASiteDisclosesNoText(t *testing.T) {
	kind, _ := finding.NewTrainerKind("odd_row")
	found := []finding.Finding{
		finding.New(kind, nil).About("weights").Quoting("secret\nand a traceback"),
		finding.New(finding.TrainerWarning, nil).About("secret").Quoting("secret row"),
		finding.New(finding.Restarting, nil).Quoting("secret"),
	}
	private, err := config.New("privacy={kind: client, clip: 1}", "stop.versions=5")
	if err != nil {
		t.Fatal(err)
	}
	plain, own := config.Default(), config.Default()
	own.Clients.OwnData = true
	for _, c := range []struct {
		cfg      *config.Config
		isSilent bool
		want     string
	}{
		{&plain, false, "trainer:odd_row/weights/secret trainer/secret/secret row restarting//secret "},
		{&own, false, "trainer:odd_row/weights/ trainer// restarting// "},
		{&plain, true, "trainer// trainer// restarting// "},
		{&private, false, "restarting// "},
	} {
		got := ""
		for _, f := range Disclose(c.cfg, c.isSilent, found) {
			got += fmt.Sprintf("%s/%s/%s ", f.Kind, f.Subject.Name, f.Quote)
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
