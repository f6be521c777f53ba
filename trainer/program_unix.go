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

// program is a running program, with this process's ends of its channels.
type program struct {
	conn   *net.UnixConn
	memory memory
	log    *log // nil for an attached program

	cmd     *exec.Cmd          // nil for an attached program
	process *childproc.Process // likewise
	printed func()             // returns when its output is handed on
	exited  chan struct{}      // closed at its end
	once    sync.Once          // of an attached program's end

	killed bool // by a signal; valid when wait has returned
	status int  // likewise: with which it has ended by itself
}

// start starts process number. The caller must be locked to its thread until wait returns.
func start(c *Config, number int) (*program, error) {
	if c.Attached != nil {
		return attach(c.Attached)
	}
	p := &program{exited: make(chan struct{}), printed: func() {}}
	pair, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "socket")
	defer theirs.Close()
	if p.conn, err = connect(pair[0]); err != nil {
		return nil, err
	}
	if p.memory, err = newMemory(); err != nil {
		return nil, errors.Join(fmt.Errorf("shared memory: %w", err), p.conn.Close())
	}
	if p.log, err = openLog(c.Logs, number); err == nil {
		err = p.run(c, number, theirs)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// run starts the process, with its end of the socket.
func (p *program) run(c *Config, number int, socket *os.File) (err error) {
	p.cmd = exec.Command(c.Command[0], c.Command[1:]...)
	p.cmd.Dir, p.cmd.Env = c.Dir, c.environment(number)
	p.cmd.Stdout, p.cmd.Stderr = p.log.file, p.log.file
	p.cmd.ExtraFiles = []*os.File{socket, p.memory.File} // descriptors 3 and 4
	if c.Print != nil {
		var out *os.File
		if out, p.printed, err = p.log.echo(c.Print); err != nil {
			return err
		}
		defer out.Close()
		p.cmd.Stdout = out
	}
	if p.process, err = childproc.Start(p.cmd); err != nil {
		return fmt.Errorf("cannot start %s: %w", strings.Join(c.Command, " "), bare(err))
	}
	return nil
}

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

// attach uses the channels of the program that started this process.
func attach(a *Attached) (*program, error) {
	conn, err := connect(int(a.Socket))
	if err != nil {
		return nil, err
	}
	unix.CloseOnExec(int(a.Memory))
	return &program{conn: conn, memory: memory{File: os.NewFile(a.Memory, "memory")}, exited: make(chan struct{})}, nil
}

// connect takes over a descriptor.
func connect(socket int) (*net.UnixConn, error) {
	f := os.NewFile(uintptr(socket), "socket")
	if f == nil {
		return nil, fmt.Errorf("descriptor %d: not open", socket)
	}
	defer f.Close() // FileConn has its own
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

// bare is an error without the name of the file, which the message has already.
func bare(err error) error {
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

// wait returns how the program has ended: a part of a sentence.
func (p *program) wait() string {
	if p.cmd == nil {
		<-p.exited
		return "has closed its connection"
	}
	_ = p.process.Wait() // the state has the result
	p.printed()
	close(p.exited)
	_ = p.conn.CloseRead() // the reader gets what was sent, and then an end, whoever else holds the socket
	status := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	p.killed = status.Signaled()
	switch {
	case status.Signal() == syscall.SIGKILL:
		return "was killed (signal 9): out of memory?"
	case status.Signaled():
		return fmt.Sprintf("was ended by signal %d, %v", status.Signal(), status.Signal())
	}
	if p.status = status.ExitStatus(); p.status == 128+int(syscall.SIGKILL) { // as a sandbox or a shell reports it
		return fmt.Sprintf("ended with status %d, as after signal 9: out of memory?", p.status)
	}
	return fmt.Sprintf("ended with status %d", p.status)
}

// close releases what this process holds of the program, with its mapped memory.
func (p *program) close(mapped ...[]byte) {
	for _, part := range mapped {
		unmap(part)
	}
	if p.log != nil {
		p.log.file.Close()
	}
	p.memory.Close()
	p.conn.Close() // perhaps again
}

// stackTime is the time that a program has to write its stacks.
const stackTime = time.Second

// end ends the program: after a time, and in the end by force. It returns when it has ended. It may
// be called several times at once.
func (p *program) end(after time.Duration) {
	if p.cmd == nil {
		p.conn.Close()
		p.once.Do(func() { close(p.exited) })
		return
	}
	for _, step := range []struct {
		time.Duration
		unix.Signal
	}{{after, unix.SIGTERM}, {graceTime, unix.SIGKILL}} {
		select {
		case <-p.exited:
			return
		case <-time.After(step.Duration):
			p.process.Signal(step.Signal)
		}
	}
	<-p.exited
}

// endHung ends a program that hangs. Python writes its stacks into the log before.
func (p *program) endHung() {
	if p.cmd != nil {
		p.process.Signal(unix.SIGUSR1) // to its group: the command may be a sandbox or a shell
	}
	p.end(stackTime)
}
