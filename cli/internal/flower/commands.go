package flower

import (
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"weir/internal/words"
)

// PythonCommand returns, as a YAML value, the Python interpreter that has the package weir. pip
// installs the executable self beside that interpreter, which is not on PATH unless its environment
// is activated. A plain name is preferred where it works, since the config is then portable.
func PythonCommand(self string) string {
	names := []string{"python", "python3"}
	if target, err := filepath.EvalSymlinks(self); err == nil { // pipx installs a symlink to the executable
		for _, name := range names {
			beside, err := exec.LookPath(filepath.Join(filepath.Dir(target), name))
			if err != nil {
				continue
			}
			// Compare folders, since the interpreters of all environments link to the same file.
			if found, err := exec.LookPath(name); err == nil && isSameFile(filepath.Dir(found), filepath.Dir(beside)) {
				return name
			}
			return strconv.Quote(beside)
		}
	}
	for _, name := range names {
		if _, err := exec.LookPath(name); err == nil {
			return name
		}
	}
	return names[0]
}

// WeirCommand returns the shell word that starts the executable self.
func WeirCommand(self string) string {
	if found, err := exec.LookPath("weir"); self == "" || err == nil && isSameFile(found, self) {
		return "weir"
	}
	return words.ShellQuote(self)
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
