package sweep

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/config"
	"weir/kind"
	"weir/report"
)

// Spec is the content of a sweep's YAML file.
type Spec struct {
	Title    string           `yaml:"title"`
	Seeds    int              `yaml:"seeds" range:"[1,1000000]"`
	Metric   string           `yaml:"metric"`
	Target   float64          `yaml:"target" range:"(,)"`
	Columns  []string         `yaml:"columns" example:"[best, final, drop]"`
	Runs     []RunSpec        `yaml:"runs" example:"[{config: mine.yaml}]"`
	Budgets  []report.Budget  `yaml:"budgets" example:"[{of: bytes, run: a, at: 100, runs: [a, b]}]"` // each adds a table of the runs at equal cost
	Pictures []report.Picture `yaml:"pictures" example:"[{file: accuracy.svg, against: time}]"`       // written into the sweep's folder
}

// RunSpec is one entry of the list runs in a sweep's file.
type RunSpec struct {
	Name   string   `yaml:"name"`
	Config string   `yaml:"config"` // path relative to the sweep's file
	Set    []string `yaml:"set" example:"[outer.lr=0.3]"`
	Over   string   `yaml:"over"` // same syntax as --over
}

// ReadSpec reads a sweep's file. An ordinary config is treated as a sweep of one run.
func ReadSpec(path string) (Spec, error) {
	if dir, found := flower.FindAppFolder(path); found {
		dir, err := filepath.Abs(dir)
		app := dir
		if strings.HasSuffix(path, ".py") {
			app = filepath.Join(dir, filepath.Base(path))
		}
		return Spec{Title: filepath.Base(dir), Seeds: 3, Target: math.NaN(), Runs: []RunSpec{{Config: app}}}, err
	}
	text, err := config.ReadFile(path)
	if err != nil {
		return Spec{}, console.Usagef("%s: %v", path, err)
	}
	s := Spec{Title: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), Seeds: 3, Target: math.NaN()}
	places, err := config.Decode(path, text, &s)
	if !places.Has("runs") {
		return Spec{Title: s.Title, Seeds: 3, Target: math.NaN(), Runs: []RunSpec{{Config: filepath.Base(path)}}}, nil
	}
	if err != nil {
		return s, err
	}
	var faults []error
	fault := func(key string, f *kind.Fault) {
		if f != nil {
			faults = append(faults, places.Fault(key+"."+f.Key, "%w", f.Err))
		}
	}
	for i, b := range s.Budgets {
		fault(fmt.Sprintf("budgets[%d]", i), b.Check())
	}
	for i, p := range s.Pictures {
		fault(fmt.Sprintf("pictures[%d]", i), p.Check())
	}
	for i, key := range s.Columns {
		if err := report.CheckColumn(key); err != nil {
			faults = append(faults, places.Fault(fmt.Sprintf("columns[%d]", i), "%w", err))
		}
	}
	if s.Metric == "" && !math.IsNaN(s.Target) {
		faults = append(faults, places.Fault("target", "needs metric, such as test_accuracy"))
	}
	return s, errors.Join(faults...)
}

// ComparisonTarget returns the target by which the runs are compared, or nil to let the report choose one.
func (s Spec) ComparisonTarget() *report.Target {
	if s.Metric == "" {
		return nil
	}
	return &report.Target{Metric: s.Metric, Value: s.Target}
}

// ExpandConfigs returns the configs of all runs, ordered by seed. Duplicates are dropped, so each
// distinct config runs once.
func (s Spec) ExpandConfigs(file string, overrides, over []string) (all []config.Config, err error) {
	seen := map[string]bool{}
	for seed := 1; seed <= s.Seeds; seed++ {
		for _, r := range s.Runs {
			grid, err := ParseGrid(append([]string{r.Over}, over...))
			if err != nil {
				return nil, err
			}
			path := r.Config
			if !filepath.IsAbs(path) {
				path = filepath.Join(filepath.Dir(file), path)
			}
			sets := append(slices.Concat(r.Set, overrides), fmt.Sprintf("seed=%d", seed))
			if r.Name != "" {
				sets = append(sets, "name="+strconv.Quote(strings.TrimSpace(r.Name)))
			}
			for _, own := range grid {
				found, err := LoadVariants(path, sets, [][]string{own}) // the last variant has this grid point's overrides
				if err != nil && path != "-" {                          // the config may be valid only with them
					if v, failure := loadVariant(path, sets, own); failure == nil {
						found, err = []Variant{v}, nil
					}
				}
				if err == nil && seed == 1 {
					err = s.validateMetric(path, slices.Concat(sets, found[len(found)-1].Overrides))
				}
				if err != nil {
					return nil, err
				}
				cfg := found[len(found)-1].Config
				if text := string(cfg.YAML()); !seen[text] {
					seen[text] = true
					all = append(all, cfg)
				}
			}
		}
	}
	return all, nil
}

// validateMetric rejects the sweep's metric if the config does not measure it.
func (s Spec) validateMetric(path string, sets []string) error {
	if s.Metric == "" {
		return nil
	}
	value := s.Target
	if math.IsNaN(value) {
		value = 1 // 1 is a valid target for every metric
	}
	_, err := flower.LoadConfig(path, append(sets, fmt.Sprintf("stop.target={metric: %s, value: %g}", s.Metric, value)))
	if fault := (*config.Error)(nil); errors.As(err, &fault) {
		return console.Usagef("metric %s, target %g: %s: %v", s.Metric, value, path, fault.Err)
	}
	return err
}
