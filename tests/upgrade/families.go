package main

import (
	"slices"
	"strings"
)

// The programs in testdata/programs repeat breaks that someone has found. A family's programs are
// picked by nobody: its axes are tables of the manual, and its cells cover every pair of their values.

// family is a shell script and a user's program in testdata/generated, and the choices that they offer.
type family struct {
	name, script, program string
	axes                  []axis
	// excluded has combinations that make no program, or one that never ends. A cell is left out if it has a
	// value of each list.
	excluded [][]string
}

// laterValues were added to the axes in these batches. A batch only adds cells, so the other programs keep their outcomes.
var laterValues = []string{
	"steps short-error log-adds-metric",
	"prepared-epochs prepared-steps prepared-transformers prepared-lightning",
}

// preparedSettings give --set the keys that the manual names for weir run, and keys of each
// section of config.yaml.
const preparedSettings = "step-factor best seed timeouts short-rounds uncompressed density feedback norm-bound latency patience refused"

var families = []family{
	{
		name: "cluster", script: "cluster.sh", program: "cluster.py",
		axes: []axis{
			// docs/cluster.md, "Failures and recovery" and "Short errors"
			newAxis("EVENT", "none never-joins leaves crashes retired one-fails one-diverges all-fail trainers-break evaluation-fails short-error"),
			// docs/config.md
			newAxis("STOP", "versions time target patience rounds steps"),
			newAxis("POLICY", "fedavg wait-for-all fedasync fedbuff fedfix co2 program adaptive"),
			newAxis("EVALUATOR", "worker node shared-test-set unlike-test-sets own-data"),
			newAxis("COMMAND", "by-hand up"),
		},
		excluded: [][]string{
			{"up", "never-joins leaves crashes retired"},
			{"by-hand", "trainers-break"},
			{"wait-for-all", "never-joins"},
			{"wait-for-all", "leaves", "versions target patience rounds steps"},
		},
	},
	{
		name: "sweep", script: "sweep.sh", program: "sweep.py",
		axes: []axis{
			// docs/record.md, "Code"
			newAxis("LOADER", "import run-path file-location by-name by-seed forked-child spawned-child subprocess unloaded discovered listed optional"),
			newAxis("COMMAND", "script shell"),
		},
	},
	{
		name: "exit", script: "script.sh", program: "script.py",
		axes: []axis{
			// docs/joined-scripts.md, "The end of a script" and "Checkpoints, copies and errors"
			newAxis("EXIT", "finishes returns status exception out-of-memory wrapper killed signal-handler"),
			newAxis("RESUME", "own-checkpoint own-counter keep starts-over"),
			newAxis("STOP", "unlimited versions"),
			newAxis("COMMAND", "sim up"),
		},
		excluded: [][]string{
			{"starts-over", "unlimited", "status exception out-of-memory wrapper killed signal-handler"},
			{"finishes returns", "own-checkpoint own-counter"},
		},
	},
	{
		name: "torch", script: "script.sh", program: "script.py",
		axes: []axis{
			newAxis("TORCH", "newest-torch oldest-torch"),
			newAxis("EVALUATION", "eager traced"),
			{"RESUME", []string{"", "keep"}},
		},
		excluded: [][]string{{"newest-torch", "traced"}}, // it has no torch.jit.trace
	},
	{
		name: "transformers", script: "hooks.sh", program: "hooks_transformers.py",
		axes: append([]axis{{"LOG", []string{"", "log-renames", "log-keeps-best", "log-adds-metric"}}},
			newSwitches("evaluate evaluation_loop prediction_step compute_loss training_step create_optimizer create_scheduler "+
				"get_train_dataloader get_eval_dataloader save_model keep")...),
	},
	{
		name: "lightning", script: "hooks.sh", program: "hooks_lightning.py",
		axes: append([]axis{{"EPOCH_END", []string{"", "epoch-end-logs", "epoch-end-saves"}}},
			newSwitches("on_validation_start on_validation_model_eval on_train_epoch_end log optimizer_step backward "+
				"transfer_batch_to_device plateau-scheduler manual-optimisation keep")...),
		excluded: [][]string{{"manual-optimisation", "optimizer_step plateau-scheduler"}},
	},
	{
		name: "prepared", script: "prepared.sh", program: "prepared.py",
		axes: []axis{
			// docs/one-script.md
			newAxis("FORM", "prepared-epochs prepared-steps prepared-transformers prepared-lightning"),
			newAxis("MACHINES", "simulated slow-links compared ssh"),
			{"SETTING", append([]string{""}, strings.Fields(preparedSettings)...)},
		},
		// A setting means the same in every form, and each program starts PyTorch three times.
		excluded: [][]string{
			{preparedSettings, "prepared-steps prepared-transformers prepared-lightning slow-links compared ssh"},
			{"prepared-steps prepared-transformers prepared-lightning", "slow-links compared"},
		},
	},
}

func newAxis(name, values string) axis { return axis{name, strings.Fields(values)} }

// newSwitches returns an axis for each value that a cell may have or lack. Programs find these in the variable CELL.
func newSwitches(values string) (axes []axis) {
	for value := range strings.FieldsSeq(values) {
		axes = append(axes, axis{values: []string{"", value}})
	}
	return axes
}

// listCells returns cells that cover all pairs of values.
func (f *family) listCells() []cell {
	var cover pairCover
	all := slices.DeleteFunc(listCombinations(f.axes), f.isExcluded)
	for batch := range len(laterValues) + 1 {
		postponed := strings.Join(laterValues[batch:], " ")
		cover.coverPairs(slices.DeleteFunc(slices.Clone(all), func(c cell) bool { return c.hasAny(postponed) }))
	}
	return cover.cells
}

func (f *family) isExcluded(c cell) bool {
	return slices.ContainsFunc(f.excluded, func(lists []string) bool {
		return !slices.ContainsFunc(lists, func(values string) bool { return !c.hasAny(values) })
	})
}
