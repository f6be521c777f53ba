package record

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/aggregate"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/sourcecode"
	"weir/internal/words"
	"weir/kind"
	"weir/problem/program"
	"weir/selection"
)

// CodeFile is the file of a run folder that identifies the code of the run's programs.
const CodeFile = "code.json"

// Code identifies the user's code that made a run. It has no revisions if the run has no program, or
// if an earlier release began it.
type Code struct {
	Revisions []Revision `json:"revisions"` // a resume with changed code adds one
}

// Revision is the code that made the versions after AfterVersion.
type Revision struct {
	AfterVersion uint64             `json:"after_version"`
	Digest       string             `json:"digest"` // of all Sources
	Sources      sourcecode.Digests `json:"sources"`
	// Unloaded has the folder's other modules, if the programs have chosen some as they ran. It is no part of Digest.
	Unloaded sourcecode.Digests `json:"unloaded,omitempty"`
	// Presumed names the sources that count only because a program may have loaded them unseen, as in a child process.
	Presumed []string `json:"presumed,omitempty"`
	// Inputs has the other files that the programs have read, such as their settings. Seeds may read different files, so it
	// is no part of Digest.
	Inputs sourcecode.Digests `json:"inputs,omitempty"`
	// Values is a digest of the variables that the functions of weir.simulate read. One of them may be
	// the seed, so it is no part of Digest.
	Values string `json:"values,omitempty"`
	// Commit is for people. It is no part of Digest, since most commits change other files.
	Commit string `json:"git_commit,omitempty"`
}

// IsPresumed reports whether there are names, and the run may never have loaded any of those files.
func (r Revision) IsPresumed(names []string) bool {
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(r.Presumed, name) })
}

// ListPrograms returns the programs that a config starts.
func ListPrograms(c config.Config) (all sourcecode.Programs) {
	trainer, _ := c.Problem.Config.(program.Config)
	add := func(command []string, dir kind.Path) {
		if len(command) > 0 {
			all = append(all, sourcecode.Program{Command: command, Folder: string(dir), TrustsModuleList: trainer.LoadedCodeOnly})
		}
	}
	add(trainer.Command, trainer.Folder)
	if p, is := c.Aggregate.Combine.(aggregate.ByProgram); is {
		add(p.Command, p.Folder)
	}
	if p, is := c.Selection.Rule.(selection.ByProgram); is {
		add(p.Command, p.Folder)
	}
	return all
}

// Includes reports whether two runs have the same code, as far as other has recorded it. A run may have
// recorded files that it never loaded.
func (c Code) Includes(other Code) bool {
	return c.Identity() == other.Identity() || len(c.Revisions) == 1 && len(other.Revisions) == 1 &&
		len(other.Newest().Sources) > 0 && c.Newest().Sources.Includes(other.Newest().Sources)
}

// CouldLoad reports whether the folder of c's run had all of other's code, although the run loaded other modules of it.
func (c Code) CouldLoad(other Code) bool {
	if len(c.Revisions) != 1 || len(other.Revisions) != 1 || len(c.Newest().Unloaded) == 0 {
		return false
	}
	folder := maps.Clone(c.Newest().Unloaded)
	maps.Copy(folder, c.Newest().Sources)
	return folder.Includes(other.Newest().Sources)
}

// Identity returns a text that is equal for runs of the same code, or "" if the code is unknown. For a
// run whose code never changed it is the revision's digest.
func (c Code) Identity() (text string) {
	for i, r := range c.Revisions {
		if i > 0 {
			text += fmt.Sprintf(" %d ", r.AfterVersion)
		}
		text += r.Digest
	}
	return text
}

// Newest returns the last revision, or an empty one.
func (c Code) Newest() Revision {
	if len(c.Revisions) == 0 {
		return Revision{}
	}
	return c.Revisions[len(c.Revisions)-1]
}

// Continue returns the code of a run that resumes with next. It forgets the revisions whose versions are
// made again.
func (c Code) Continue(next Revision) Code {
	for len(c.Revisions) > 1 && c.Newest().AfterVersion >= next.AfterVersion {
		c.Revisions = c.Revisions[:len(c.Revisions)-1]
	}
	if last := c.Newest(); last.Digest != next.Digest || last.Values != next.Values {
		c.Revisions = append(slices.Clip(c.Revisions), next)
	}
	return c
}

// DescribeChanges returns a phrase for each change of the code during the run.
func (c Code) DescribeChanges() (all []string) {
	for i := 1; i < len(c.Revisions); i++ {
		r := c.Revisions[i]
		before := c.Revisions[i-1].Sources
		var changed, added []string
		for _, name := range r.Sources.ListChanged(before) {
			if _, wasThere := before[name]; wasThere {
				changed = append(changed, name)
			} else {
				added = append(added, name)
			}
		}
		what := cmp.Or(words.ShortList(changed), "a variable of the functions") + " changed"
		if len(changed) == 0 && len(added) > 0 {
			what = words.ShortList(added) + " joined the code"
		} else if len(added) > 0 {
			what = words.ShortList(added) + " joined the code, and " + what
		}
		all = append(all, fmt.Sprintf("%s after version %d", what, r.AfterVersion))
	}
	return all
}

// ReadCode reads the code of the run in dir.
func ReadCode(dir string) (c Code, err error) {
	path := filepath.Join(dir, CodeFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return c, fmt.Errorf("%s: %w: delete the file to use the run without its code's digests", path, err)
	}
	return c, nil
}

// Write saves the code in the run folder dir.
func (c Code) Write(dir string) error {
	text, err := json.MarshalIndent(c)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, CodeFile), text)
}
