package record

import (
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// InvocationFile has the Invocation of a run of weir run.
const InvocationFile = "invocation.json"

// Invocation is the command that has made a run, and what it has found out after the run.
type Invocation struct {
	// Command is a line for a shell. It lacks the values of --setup and --env, since they may hold credentials.
	Command string `json:"command"`
	// Comparison has the lines of --compare, and Verdict the one that concludes them.
	Comparison []string `json:"comparison,omitempty"`
	Verdict    string   `json:"verdict,omitempty"`
}

// ReadInvocation returns the zero value if the run in dir has no such file.
func ReadInvocation(dir string) (i Invocation) {
	if text, err := os.ReadFile(filepath.Join(dir, InvocationFile)); err != nil || json.Unmarshal(text, &i) != nil {
		return Invocation{}
	}
	return i
}

// Write writes the file into a run's folder.
func (i Invocation) Write(dir string) error {
	text, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, InvocationFile), text)
}
