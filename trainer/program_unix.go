//go:build unix

package trainer

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/childproc"
)

// program is a running trainer process, with this process's ends of its socket and shared memory.
type program struct {
	conn   *net.UnixConn
	memory sharedMemory
	log    *processLog // nil for an attached program

	launcher *launcherSocket // nil for an attached program, and if no socket could be named

	cmd           *exec.Cmd          // nil for an attached program
	process       *childproc.Process // nil for an attached program
	waitForOutput func()             // returns when all of the program's output has been forwarded
	exited        chan struct{}      // closed when the program has exited
	exitOnce      sync.Once          // closes exited for an attached program

	killed     bool // the program was killed by a signal; valid after wait returns
	exitStatus int  // the exit status otherwise; valid after wait returns
}

// startProgram starts the process with the given number and additional environment variables. The
// caller must stay locked to its OS thread until wait returns.
func startProgram(c *Config, number int, env []string) (*program, error) {
	if c.Attached != nil {
		return attachProgram(c.Attached)
	}
	p := &program{exited: make(chan struct{}), waitForOutput: func() {}}
	pair, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	childSocket := os.NewFile(uintptr(pair[1]), "socket")
	defer func() {
		if p.launcher == nil { // otherwise the launcher socket owns it
			childSocket.Close()
		}
	}()
	if p.conn, err = connFromDescriptor(pair[0]); err != nil {
		return nil, err
	}
	if p.memory, err = newSharedMemory(); err != nil {
		return nil, errors.Join(fmt.Errorf("shared memory: %w", err), p.conn.Close())
	}
	if p.log, err = openLog(c.Logs, number); err == nil {
		if p.launcher = listenForLauncher(childSocket, p.memory.File); p.launcher != nil {
			env = append(env, "WEIR_SOCKET="+p.launcher.path())
		}
		err = p.startChild(c, number, childSocket, env)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	p.launcher.startAccepting()
	return p, nil
}

// startChild starts the child process, and passes it its end of the socket.
func (p *program) startChild(c *Config, number int, socket *os.File, env []string) (err error) {
	p.cmd = exec.Command(c.Command[0], c.Command[1:]...)
	p.cmd.Dir, p.cmd.Env = c.Dir, append(c.environment(number), env...)
	p.cmd.Stdout, p.cmd.Stderr = p.log.file, p.log.file
	p.cmd.ExtraFiles = []*os.File{socket, p.memory.File} // descriptors 3 and 4
	if c.Print != nil {
		var out *os.File
		if out, p.waitForOutput, err = p.log.teeOutput(c.labelOutput(number)); err != nil {
			return err
		}
		defer out.Close()
		p.cmd.Stdout = out
	}
	if c.Print != nil && c.PrintsErrors {
		print := c.labelOutput(number)
		out, waitForErrors, err := p.log.teeOutput(func(line string) {
			if !strings.HasPrefix(line, loggedWarningPrefix) {
				print(line)
			}
		})
		if err != nil {
			return err
		}
		defer out.Close()
		waitForOutput := p.waitForOutput
		p.cmd.Stderr, p.waitForOutput = out, func() { waitForOutput(); waitForErrors() }
	}
	if p.process, err = childproc.Start(p.cmd); err != nil {
		return fmt.Errorf("cannot start %s: %w", strings.Join(c.Command, " "), stripPath(err))
	}
	return nil
}

// noteHello releases what only a program that has not connected yet could need.
func (p *program) noteHello() { p.launcher.closeIfUnused() }

// socketPair returns two connected sockets that no other child inherits.
func socketPair() ([2]int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(pair[0])
		unix.CloseOnExec(pair[1])
	}
	return pair, err
}

// attachProgram connects to the trainer program that started this process.
func attachProgram(a *AttachedProgram) (*program, error) {
	conn, err := connFromDescriptor(int(a.Socket))
	if err != nil {
		return nil, err
	}
	unix.CloseOnExec(int(a.Memory))
	return &program{conn: conn, memory: sharedMemory{File: os.NewFile(a.Memory, "memory")}, exited: make(chan struct{})}, nil
}

// connFromDescriptor takes ownership of a socket descriptor.
func connFromDescriptor(socket int) (*net.UnixConn, error) {
	f := os.NewFile(uintptr(socket), "socket")
	if f == nil {
		return nil, fmt.Errorf("descriptor %d: not open", socket)
	}
	defer f.Close() // FileConn duplicates the descriptor
	conn, err := net.FileConn(f)
	if err != nil {
		return nil, fmt.Errorf("descriptor %d: %w", socket, err)
	}
	c, ok := conn.(*net.UnixConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("descriptor %d: must be a unix stream socket", socket), conn.Close())
	}
	return c, nil
}

// stripPath removes the file name from an error, because the message already has it.
func stripPath(err error) error {
	var path *os.PathError
	var command *exec.Error
	switch {
	case errors.As(err, &path):
		return path.Err
	case errors.As(err, &command):
		return command.Err
	}
	return err
}

// wait waits for the program to exit, and describes how it did, as a phrase for Error.What.
func (p *program) wait() string {
	if p.cmd == nil {
		<-p.exited
		return "has closed its connection"
	}
	_ = p.process.Wait() // ProcessState has the result
	p.launcher.close()   // a launcher's children are in process groups of their own, and exit when they notice this
	p.waitForOutput()
	close(p.exited)
	_ = p.conn.CloseRead() // the reader gets the remaining data and then EOF, even if a child holds the socket
	status := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	p.killed = status.Signaled()
	switch {
	case status.Signal() == syscall.SIGKILL:
		return "was killed (signal 9): out of memory?"
	case status.Signaled():
		return fmt.Sprintf("was terminated by signal %d, %v", status.Signal(), status.Signal())
	}
	if p.exitStatus = status.ExitStatus(); p.exitStatus == 128+int(syscall.SIGKILL) { // how a sandbox or a shell reports SIGKILL
		return fmt.Sprintf("ended with status %d, as after signal 9: out of memory?", p.exitStatus)
	}
	return fmt.Sprintf("ended with status %d", p.exitStatus)
}

// close releases the program's log, socket and shared memory, and unmaps the given regions.
func (p *program) close(mapped ...[]byte) {
	for _, part := range mapped {
		unmap(part)
	}
	p.launcher.close()
	if p.log != nil {
		p.log.file.Close()
	}
	p.memory.Close()
	p.conn.Close() // may already be closed
}

// stackDumpTimeout is how long a hung program gets to write its stack traces.
const stackDumpTimeout = time.Second

// terminate sends SIGTERM after a delay and SIGKILL after processExitGracePeriod more, and returns
// when the program has exited. It may be called concurrently.
func (p *program) terminate(after time.Duration) { p.terminateWithin(after, processExitGracePeriod) }

// terminateWithin is terminate with another time between the two signals.
func (p *program) terminateWithin(after, grace time.Duration) {
	if p.cmd == nil {
		p.conn.Close()
		p.exitOnce.Do(func() { close(p.exited) })
		return
	}
	for _, step := range []struct {
		time.Duration
		unix.Signal
	}{{after, unix.SIGTERM}, {grace, unix.SIGKILL}} {
		select {
		case <-p.exited:
			return
		case <-time.After(step.Duration):
			p.process.Signal(step.Signal)
		}
	}
	<-p.exited
}

// terminateHung terminates a hung program, after asking Python to dump its stacks into the log.
func (p *program) terminateHung() {
	if p.cmd != nil {
		p.process.Signal(unix.SIGUSR1) // sent to the process group, since the command may be a sandbox or a shell
	}
	p.terminate(stackDumpTimeout)
}
