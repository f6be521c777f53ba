package learn

import (
	"errors"
	"slices"
	"strings"

	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// Config holds the settings of the problem kind learn.
type Config struct {
	Dataset      dataset.Name `yaml:"dataset" doc:"data set: synthetic, a name, FORMAT:PATH, or own:FILE for a table at each site; weir data list shows names and formats"`
	Label        string       `yaml:"label" example:"diagnosis" doc:"label column of a table, by name or, without a header, by number from 1; by default the column named label, class or target, or else the last"`
	Owners       string       `yaml:"clients" example:"hospital" doc:"client column of a table, which assigns each row to a client under the partition natural; by default the column named client"`
	Missing      string       `yaml:"missing" before:"refuse" options:"refuse,drop,mean" doc:"missing values in a table: report an error, drop their rows, or impute the column mean"`
	Categories   string       `yaml:"categories" before:"refuse" options:"refuse,columns,drop" doc:"categorical columns of a table: report an error, one-hot encode them, or drop them"`
	Exclude      []string     `yaml:"exclude" example:"[name, lab_*]" doc:"columns of a table to leave out; * matches any text"`
	Sheet        string       `yaml:"sheet" example:"patients" doc:"sheet of a workbook; by default the only one with data"`
	Task         string       `yaml:"task" before:"auto" options:"auto,classification,regression" doc:"learning task for a table; auto chooses regression if the labels are fractions, or many numbers with few rows each"`
	Model        Model        `yaml:"model" doc:"model architecture"`
	Partition    Partition    `yaml:"partition" doc:"data partition among the clients, IID or non-IID"`
	ClassWeights string       `yaml:"class_weights" method:"+" before:"equal" options:"equal,balanced" doc:"class weights in the loss: equal for all samples, or balanced, so that a rare class counts as much as a frequent one"`
	L2           float64      `yaml:"l2" method:"+" doc:"L2 regularisation: adds l2/2 ||x||^2 to every client's objective"`
	Test         kind.Path    `yaml:"test" example:"test.csv" doc:"test table, for a training table; by default the file whose name has test in place of train"`
	Positive     string       `yaml:"positive" example:"attack" doc:"positive class, for the precision, recall and F1 of two classes; by default the second in sorted order"`
}

const balancedWeights = "balanced" // a value of Config.ClassWeights

// Model chooses the network to train.
type Model struct {
	network.Model `yaml:"kind" doc:"model architecture"`
}

// Partition chooses how the data is divided among the clients.
type Partition struct {
	partition.Rule `yaml:"kind" doc:"data partition scheme, IID or non-IID"`
}

// DefaultConfig trains a small network on generated data.
func DefaultConfig() Config {
	return Config{
		Dataset:      "synthetic",
		ClassWeights: "equal",
		Task:         dataset.AutoTask,
		Missing:      dataset.Refuse,
		Categories:   dataset.Refuse,
		Model:        Model{network.Default},
		Partition:    Partition{partition.Default},
	}
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "learn", Doc: "federated learning: local SGD on each client's own data", Default: DefaultConfig(),
		Uses: slices.Concat(problem.StepKeys,
			[]string{"local.momentum", "local.weight_decay", "local.clip", "local.prox", "evaluate.split"}),
	})
}

// Check implements kind.Checker.
func (c Config) Check() kind.Faults {
	if err := c.Dataset.Check(); err != nil {
		return kind.Faults{{Key: "dataset", Err: err}}
	}
	if c.Test != "" && c.HasOwnTables() {
		return kind.Faults{{Key: "test", Err: errors.New("must be unset with a table at each site: a site's test.csv goes with its train.csv")}}
	}
	return nil
}

// Files implements problem.Reads.
func (c Config) Files() []string {
	files := c.Dataset.Files()
	if test := strings.TrimSuffix(string(c.Test), ".gz"); test != "" {
		files = append(files, test, test+".gz")
	}
	if f, listed := c.Partition.Rule.(partition.File); listed {
		files = append(files, string(f.Path))
	}
	return files
}

// maxModelParams is the maximum number of parameters, the same as for trainers: 1 GB of float32.
const maxModelParams = 1 << 28

// buildNetwork builds the model's network for the shape of the data set.
func (m Model) buildNetwork(set *dataset.Set) (*network.Network, error) {
	const key = "problem.model.kind"
	supportsData := func(m network.Model) bool {
		_, ofText := m.(network.TextModel)
		return ofText == (set.Symbols > 0)
	}
	if !supportsData(m.Model) {
		return nil, problem.Fault(key, "does not support the data set %s, which has %s: must be %s",
			set.Name, set.Unit, kind.Or(network.Models.Such(supportsData)))
	}
	n, err := m.New(set)
	if err != nil {
		return nil, problem.Fault(key, "%w", err)
	}
	if n.Params > maxModelParams {
		return nil, problem.Fault("problem.model", "%s has %d parameters: the limit is %d", n.Name, n.Params, maxModelParams)
	}
	n.Sparse, n.Regression = set.Sparse, set.IsRegression()
	return n, nil
}
