package record

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/safetensors"
	"weir/internal/words"
	"weir/problem"
	"weir/vec"
)

// Initial returns the model with which a run begins: that of the file problem.start, or else the
// problem's own. It also returns the problem's description for the run, whose Warnings name the
// tensors that only one of the file and the model has.
func Initial[T vec.Float](c *config.Config, p problem.Problem[T]) ([]T, *problem.Description, error) {
	x, err := problem.Initial(p)
	if err != nil || c.Problem.Start == "" {
		return x, p.Describe(), err
	}
	path := string(c.Problem.Start)
	m, err := safetensors.Open(path)
	if err != nil {
		return nil, nil, c.Fault("problem.start", "%w", err)
	}
	d := *p.Describe()
	unused, err := loadTensors(&d, x, m)
	if err != nil {
		return nil, nil, c.Fault("problem.start", "%s: %w", path, err)
	}
	d.Warnings = slices.Clone(d.Warnings)
	if len(unused) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("problem.start: left out %s of %s, for which the model has no place: %s",
			words.Count(len(unused), "tensor"), filepath.Base(path), words.Some(unused)))
	}
	if missing := d.StartMissing; len(missing) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("problem.start: %s lacks %s; the trainer's own values stay for %s",
			filepath.Base(path), words.Count(len(missing), "frozen tensor"), words.Some(missing)))
	}
	return x, &d, nil
}

// loadTensors gives x the tensors of m, which must have all of the problem's. It returns the names
// of those in m that neither x nor the trainer has taken.
func loadTensors[T vec.Float](d *problem.Description, x []T, m *safetensors.Model) (unused []string, err error) {
	own := d.Tensors
	if len(own) == 0 {
		own = []problem.Tensor{{Name: unnamed, Shape: []int{d.Dim}}}
	}
	left := maps.Clone(m.Tensors)
	for _, t := range own {
		names := d.SavedAs(t.Name)
		i := slices.IndexFunc(names, func(name string) bool { return m.Tensors[name].File != "" })
		if i < 0 {
			return nil, missingTensor(names[0], m)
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
			delete(left, name)
		}
	}
	for i := range x {
		if x[i] += 0; x[i]-x[i] != 0 {
			return nil, errors.New("has numbers that are not finite: must be a model that has not diverged")
		}
	}
	for _, name := range d.StartLoaded {
		delete(left, name)
	}
	return slices.Sorted(maps.Keys(left)), nil
}

// missingTensor is the error for a model that lacks a tensor of the problem.
func missingTensor(name string, m *safetensors.Model) error {
	names, files := slices.Sorted(maps.Keys(m.Tensors)), map[string]bool{}
	for _, t := range m.Tensors {
		files[t.File] = true
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("has no tensor %s, nor any other", name)
	case len(files) == 1 && strings.Contains(filepath.Base(m.Tensors[names[0]].File), "-of-"):
		return fmt.Errorf("has no tensor %s, and is one shard of a checkpoint: name its folder", name)
	}
	return fmt.Errorf("has no tensor %s: must be a model of this problem; it has %s", name, words.Some(names))
}
