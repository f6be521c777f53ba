package record

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/safetensors"
	"weir/internal/words"
	"weir/problem"
	"weir/vec"
)

// Initial returns the initial model of a run: the file named by problem.start (a warm start), or
// otherwise the problem's own. It also returns the problem's description as the run may know it
// (Config.Disclose), whose Warnings name the tensors that are only in the file or only in the model.
func Initial[T vec.Float](c *config.Config, p problem.Problem[T]) ([]T, *problem.Description, error) {
	x, err := problem.Initial(p)
	if err != nil || c.Problem.Start == "" {
		return x, c.Disclose(p.Describe()), err
	}
	path := string(c.Problem.Start)
	m, err := safetensors.Open(path)
	if err != nil {
		return nil, nil, c.Fault("problem.start", "%w", err)
	}
	d := *c.Disclose(p.Describe())
	unused, err := loadTensors(&d, x, m)
	if err != nil {
		return nil, nil, c.Fault("problem.start", "%s: %w", path, err)
	}
	d.Warnings = slices.Clone(d.Warnings)
	if len(unused) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("problem.start: left out %s of %s that the model does not have: %s",
			words.Count(len(unused), "tensor"), filepath.Base(path), words.ShortList(unused)))
	}
	if missing := d.StartMissing; len(missing) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("problem.start: %s lacks %s; the trainer keeps its own values for %s",
			filepath.Base(path), words.Count(len(missing), "frozen tensor"), words.ShortList(missing)))
	}
	return x, &d, nil
}

// loadTensors copies the tensors of m into x; m must contain all of the problem's tensors. It
// returns the names of the tensors in m that neither x nor the trainer uses.
func loadTensors[T vec.Float](d *problem.Description, x []T, m *safetensors.Model) (unused []string, err error) {
	wanted := d.Tensors
	if len(wanted) == 0 {
		wanted = []problem.Tensor{{Name: defaultTensorName, Shape: []int{d.Dim}}}
	}
	remaining := maps.Clone(m.Tensors)
	for _, t := range wanted {
		names := addLibraryNames(d.SavedAs(t.Name))
		i := slices.IndexFunc(names, func(name string) bool { return m.Tensors[name].File != "" })
		if i < 0 {
			return nil, missingTensorError(names[0], m)
		}
		from := m.Tensors[names[i]]
		if !slices.Equal(from.Shape, t.Shape) {
			return nil, fmt.Errorf("%s has the shape %v: must be %v, as in this problem's model", names[i], from.Shape, t.Shape)
		}
		values, err := safetensors.Read[T](from)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", names[i], err)
		}
		problem.SetElements(&t, x, values)
		for _, name := range names {
			delete(remaining, name)
		}
	}
	for i := range x {
		if x[i] += 0; x[i]-x[i] != 0 {
			return nil, errors.New("contains NaN or infinite values: use a model that has not diverged")
		}
	}
	for _, name := range d.StartLoaded {
		delete(remaining, name)
	}
	return slices.Sorted(maps.Keys(remaining)), nil
}

// What a library's save_pretrained removes from a tensor's name: the name of PEFT's only adapter, and
// the place of the transformer within a model of sentence-transformers.
var namePartsOfLibraries = regexp.MustCompile(`\.modules_to_save\.default|\.default\b|^0\.(auto_)?model\.`)

// addLibraryNames returns a tensor's names, followed by those in a file that its library has written.
func addLibraryNames(names []string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		all = append(all, namePartsOfLibraries.ReplaceAllString(name, ""))
	}
	return all
}

// missingTensorError returns the error for a model file that lacks one of the problem's tensors.
func missingTensorError(name string, m *safetensors.Model) error {
	names, files := slices.Sorted(maps.Keys(m.Tensors)), map[string]bool{}
	for _, t := range m.Tensors {
		files[t.File] = true
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("has no tensor %s: the file contains no tensors", name)
	case len(files) == 1 && strings.Contains(filepath.Base(m.Tensors[names[0]].File), "-of-"):
		return fmt.Errorf("has no tensor %s, and is one shard of a checkpoint: name its folder", name)
	}
	return fmt.Errorf("has no tensor %s: must be a model of this problem; it has %s", name, words.ShortList(names))
}
