package main

import (
	"context"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/internal/json"
)

// Output for programs may gain fields and columns. Those of a release keep their values.

// unstableValuePattern matches the fields and columns that must exist, with any value: wall-clock
// times, the build, and sentences for people.
var unstableValuePattern = regexp.MustCompile(`[:.](wall|wall_seconds|build|error|unsettled|methods|choices|reason|causes)$`)

// addJSONValues adds the values of a document to facts, each under name and its path.
func addJSONValues(facts map[string]string, name, text string) error {
	var document map[string]any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	delete(document, "warnings") // advice, which may come and go
	for field, value := range document {
		addValue(facts, name+":"+field, value)
	}
	return nil
}

func addValue(facts map[string]string, path string, value any) {
	if facts[path] = ""; unstableValuePattern.MatchString(path) {
		return
	}
	switch v := value.(type) {
	case map[string]any:
		for field, inner := range v {
			addValue(facts, path+"."+field, inner)
		}
	case []any:
		for i, inner := range v {
			addValue(facts, fmt.Sprint(path, ".", i), inner)
		}
	default:
		facts[path] = fmt.Sprint(v)
	}
}

// addCSVValues adds a digest of each column of a table to facts.
func addCSVValues(facts map[string]string, name, text string) error {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(rows) == 0 {
		return err
	}
	for i, column := range rows[0] {
		digest := sha256.New()
		for _, row := range rows[1:] {
			fmt.Fprintf(digest, "%q", row[i])
		}
		addValue(facts, name+":"+column, fmt.Sprintf("%.4x", digest.Sum(nil)))
	}
	return nil
}

// compareFacts lists the facts of a release that today's build lacks or has changed.
func compareFacts(before, after map[string]string) (differences []difference) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if now, found := after[name]; !found {
			differences = append(differences, difference{item: name, detail: "is missing"})
		} else if now != before[name] {
			differences = append(differences, difference{item: describeChange(name, before[name], now), detail: "has changed"})
		}
	}
	return differences
}

// comparedGrids has the values of --over whose output is compared, by the name of their checks.
var comparedGrids = map[string]string{
	"kinds":   "aggregate.kind=fedavg,fedbuff compress.kind=identity,topk",
	"numbers": "clients.count=4,8 local.lr=0.1,0.3",
}

// outputChecks compare what sweeps and reports print for programs. The newest release's output keeps all
// its values. A folder of any release keeps the labels of its rows.
func (p *releasePair) outputChecks() (checks []check) {
	for _, name := range slices.Sorted(maps.Keys(comparedGrids)) {
		checks = append(checks, check{name: "new/output-" + name, run: func(ctx context.Context, dir string) ([]difference, error) {
			oldDir, newDir := filepath.Join(dir, "old"), filepath.Join(dir, "new")
			before, err := p.describeSweep(ctx, p.old, oldDir, comparedGrids[name])
			if len(p.laterVersions) > 0 {
				newDir = oldDir
				maps.DeleteFunc(before, func(fact, _ string) bool { return !strings.HasSuffix(fact, "label") })
			}
			after, errAfter := p.describeSweep(ctx, p.current, newDir, comparedGrids[name])
			return compareFacts(before, after), errors.Join(err, errAfter)
		}})
	}
	return checks
}

// describeSweep runs or continues a sweep in dir, and returns the values of its JSON and of its runs' CSV.
func (p *releasePair) describeSweep(ctx context.Context, b build, dir, grid string) (map[string]string, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	facts := map[string]string{}
	text, err := b.runWeir(ctx, dir, "sweep", filepath.Join(p.inputsDir, "sweep.yaml"), "--over", grid,
		"--seeds=2", "--out=sweep", "--json")
	if err == nil {
		err = addJSONValues(facts, "sweep", text)
	}
	if err != nil || len(p.laterVersions) > 0 {
		return facts, err
	}
	args := []string{"report", "--csv"}
	for i := 0; facts[fmt.Sprint("sweep:runs.", i, ".dir")] != ""; i++ {
		args = append(args, facts[fmt.Sprint("sweep:runs.", i, ".dir")])
	}
	if text, err = b.runWeir(ctx, dir, args...); err != nil {
		return nil, err
	}
	return facts, addCSVValues(facts, "report", text)
}
