package supervise

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// pidFileEnvVar names the file in which a detached child records its PID.
const pidFileEnvVar = "WEIR_PID_FILE"

// StartWithPIDFile starts a child that may outlive this process, and records its PID in a file, which
// exists before the child does. Parent and child both write the PID: the parent may be killed right
// after the start, and a child of an older release ignores the file.
func StartWithPIDFile(cmd *exec.Cmd, path string) error {
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	cmd.Env = append(cmd.Environ(), pidFileEnvVar+"="+path)
	if err := cmd.Start(); err != nil {
		return err
	}
	err := writePID(path, cmd.Process.Pid)
	if err != nil { // nobody could stop the child
		cmd.Process.Kill() //nolint:errcheck // the child may have exited
		cmd.Wait()         //nolint:errcheck // the child was killed
	}
	return err
}

// ReadPID returns the PID in a file of StartWithPIDFile, and whether it has been written yet.
func ReadPID(path string) (pid int, known bool) {
	text, _ := os.ReadFile(path) //nolint:errcheck // then Atoi fails below
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid, err == nil && pid > 1
}

// recordOwnPID writes this process's PID unless the file has one. A child of an older release passes
// the variable on to its own children, which must not replace its PID.
func recordOwnPID() {
	path := os.Getenv(pidFileEnvVar)
	os.Unsetenv(pidFileEnvVar) //nolint:errcheck // the name is valid
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		writePID(path, os.Getpid()) //nolint:errcheck // the parent handles a failure of its own write
	}
}

// writePID does not truncate the file, so the second of two writes changes nothing for a reader.
func writePID(path string, pid int) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(strconv.Itoa(pid) + "\n")
	return err
}
