package sweep

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/config"
	"weir/report"
)

// ParseGrid parses the values of --over, each KEY=A,B with several keys separated by spaces. It
// returns the overrides of every grid point. Spaces and commas inside brackets belong to a value.
func ParseGrid(flags []string) ([][]string, error) {
	if len(flags) == 0 {
		return nil, nil
	}
	all := [][]string{nil}
	seen := map[string]bool{}
	for _, one := range splitOutsideBrackets(strings.Join(flags, " "), ' ') {
		key, values, found := strings.Cut(one, "=")
		if !found || key == "" || values == "" {
			return nil, console.Usagef("--over %s: must be a key with its values, such as aggregate.kind=fedavg,fedbuff", one)
		}
		if seen[key] {
			return nil, console.Usagef("--over %s: is there twice: list all its values once, separated by commas", key)
		}
		seen[key] = true
		var next [][]string
		for _, sets := range all {
			for _, value := range splitOutsideBrackets(values, ',') {
				next = append(next, append(sets[:len(sets):len(sets)], key+"="+value))
			}
		}
		if all = next; len(all) > maxGridSize {
			return nil, console.Usagef("--over: the grid has more than %d configs: use fewer keys or values", maxGridSize)
		}
	}
	return all, nil
}

// maxGridSize limits the configs of --over, which are all loaded before the first is simulated.
const maxGridSize = 10_000

// splitOutsideBrackets splits text at each separator outside brackets, and drops empty parts.
func splitOutsideBrackets(text string, separator rune) (parts []string) {
	depth, from := 0, 0
	for i, r := range text + string(separator) {
		switch {
		case strings.ContainsRune("{[", r):
			depth++
		case strings.ContainsRune("}]", r):
			depth--
		case r == separator && depth <= 0:
			if from < i {
				parts = append(parts, text[from:i])
			}
			from = i + 1
		}
	}
	if from < len(text) { // a bracket was never closed
		parts = append(parts, text[from:])
	}
	return parts
}

// WithMeasuredMachines adds a file of measured machines to the overrides of a config. It rejects
// overrides of the keys that the file replaces.
func WithMeasuredMachines(file string, sets, over []string) ([]string, error) {
	for _, set := range slices.Concat(sets, splitOutsideBrackets(strings.Join(over, " "), ' ')) {
		key, _, _ := strings.Cut(set, "=")
		for _, pair := range config.Rivals() {
			if pair[0] == "clients.file" && strings.HasPrefix(key+".", pair[1]+".") {
				return nil, console.Usagef("%s: is what %s has measured: remove this override, or edit the times in that file", key, file)
			}
		}
	}
	return append(slices.Clone(sets), "clients.file="+file), nil
}

// ValidateMetricTarget rejects a target that the config's evaluations do not measure or cannot
// reach.
func ValidateMetricTarget(t *report.Target, path string, sets []string) error {
	if t == nil {
		return nil
	}
	_, err := flower.LoadConfig(path, append(slices.Clone(sets), fmt.Sprintf("stop.target={metric: %s, value: %v}", t.Metric, t.Value)))
	if invalid := (*config.Error)(nil); errors.As(err, &invalid) && invalid.Set != "" {
		if field, inTarget := strings.CutPrefix(invalid.Key, "stop.target."); inTarget {
			return console.Usagef("--target: %s: %v", field, invalid.Err)
		}
	}
	return err
}

// Variant is a config at one grid point of --over.
type Variant struct {
	config.Config
	Overrides []string // each KEY=VALUE; empty for the unchanged config
}

// Name returns the variant's overrides, or just the value if there is only one.
func (v Variant) Name() string {
	if len(v.Overrides) == 1 {
		_, value, _ := strings.Cut(v.Overrides[0], "=")
		return value
	}
	return strings.Join(v.Overrides, " ")
}

// LoadVariants loads a config unchanged, and with each combination of overrides. It drops overrides
// that have no effect beside the others, such as aggregate.size with fedavg, and configs that equal
// an earlier one.
func LoadVariants(path string, sets []string, combinations [][]string) (all []Variant, err error) {
	if path == "-" && len(combinations) > 0 {
		return nil, console.Usagef("--over needs a config file, since standard input can be read only once")
	}
	seen := map[string]bool{}
	for _, own := range append([][]string{nil}, combinations...) {
		v, err := loadVariant(path, sets, own)
		if err != nil {
			return nil, err
		}
		if text := string(v.YAML()); !seen[text] {
			seen[text] = true
			all = append(all, v)
		}
	}
	return all, nil
}

// loadVariant loads a config at one grid point, without the overrides that have no effect there.
func loadVariant(path string, sets, own []string) (Variant, error) {
	c, err := flower.LoadConfig(path, slices.Concat(sets, own))
	if err != nil {
		used := slices.DeleteFunc(slices.Clone(own), func(set string) bool {
			key, _, _ := strings.Cut(set, "=")
			return !c.Uses(key)
		})
		if len(used) < len(own) {
			own = used
			c, err = flower.LoadConfig(path, slices.Concat(sets, own))
		}
	}
	return Variant{c, own}, err
}
