package slurm

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"weir/cli/internal/launch"
)

// The next job of a launch gets the options of the last, which the user may have typed after sbatch. Slurm
// shows only what it has made of them.

// optionsByField are the options of sbatch that do not depend on the number of workers.
var optionsByField = map[string]string{
	"JobName": "job-name", "Partition": "partition", "TimeLimit": "time", "Account": "account", "QOS": "qos", "Reservation": "reservation",
	"Features": "constraint", "ExcNodeList": "exclude", "MinMemoryNode": "mem", "MinMemoryCPU": "mem-per-cpu", "CPUs/Task": "cpus-per-task",
	"TresPerNode": "gres", "NtasksPerN:B:S:C": "ntasks-per-node", "Licenses": "licenses", "Nice": "nice", "WorkDir": "chdir",
	"MailUser": "mail-user", "MailType": "mail-type", "Comment": "comment",
}

// listJobOptions returns the options that give a job these fields. given are those that the job is known to have had.
func listJobOptions(fields map[string]string, given []string) (options []string) {
	for _, field := range launch.ListSortedKeys(optionsByField) {
		option, value := optionsByField[field], fields[field]
		switch option {
		case "ntasks-per-node":
			value, _, _ = strings.Cut(value, ":")
		case "gres":
			value = strings.NewReplacer("gres:", "", "gres/", "").Replace(value)
			resources := slices.Compact(strings.Split(value, ","))
			if findOption(given, "--gpus-per-node", "") != "" { // Slurm adds these to the field, and refuses both options together
				resources = slices.DeleteFunc(resources, func(name string) bool { return name == "gpu" || strings.HasPrefix(name, "gpu:") })
			}
			value = strings.Join(resources, ",")
		case "partition": // a running job shows only its own
			if all := findOption(given, "--partition", "-p"); slices.Contains(strings.Split(all, ","), value) {
				value = all
			}
		}
		if !slices.Contains([]string{"", "0", "*", "(null)", "N/A", "Partition_Limit"}, value) {
			options = append(options, "--"+option+"="+value)
		}
	}
	return options
}

// findOption returns the last value of an option of sbatch. Its short name may be empty.
func findOption(options []string, long, short string) (value string) {
	names := long + `[= ]`
	if short != "" {
		names += "|" + short
	}
	for _, m := range regexp.MustCompile(`(?:^|\s)(?:`+names+`)\s*"?([^\s"]+)`).FindAllStringSubmatch(strings.Join(options, " "), -1) {
		value = m[1]
	}
	return value
}

// listScriptOptions returns the options in the job's script, which the user may have edited.
func (j Job) listScriptOptions() (options []string) {
	text, _ := os.ReadFile(j.JoinPath(jobFile)) // sbatch reports a missing script
	for line := range strings.Lines(string(text)) {
		if option, isOption := strings.CutPrefix(line, "#SBATCH "); isOption {
			options = append(options, strings.TrimSpace(option))
		}
	}
	return options
}

// deriveOptions returns the options for the job after the one with these fields.
func (j Job) deriveOptions(fields map[string]string, r launch.JobRecord) []string {
	return listJobOptions(fields, append(j.listScriptOptions(), r.Options...))
}

// findCluster returns the cluster of the launch's jobs, or "" for that of this machine.
func (j Job) findCluster(r launch.JobRecord) string {
	return cmp.Or(r.Cluster, findOption(j.listScriptOptions(), "--clusters", "-M"), findOption(j.listScriptOptions(), "--cluster", ""))
}

// jobID is a job, and its cluster unless that is this machine's.
type jobID struct{ number, cluster string }

// addCluster directs the arguments of squeue, scontrol, scancel or sbatch to a cluster.
func addCluster(cluster string, args ...string) []string {
	if cluster == "" {
		return args
	}
	return append([]string{"--clusters=" + cluster}, args...)
}

var jobIDPattern = regexp.MustCompile(`(?m)^(?:Submitted batch job )?(\d+)(?:(?:;| on cluster )([\w.-]+))?\s*$`)

// parseJobID finds the id in the output of sbatch, before which a site may print a greeting.
func parseJobID(text string) (id jobID) {
	for _, m := range jobIDPattern.FindAllStringSubmatch(text, -1) {
		id = jobID{m[1], m[2]}
	}
	return id
}
