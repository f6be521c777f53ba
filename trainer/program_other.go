//go:build !unix

package trainer

import (
	"errors"
	"net"
	"os"
	"time"
)

// program is a stub: trainers need a system on which child processes inherit sockets.
type program struct {
	conn       *net.UnixConn
	memory     sharedMemory
	log        *processLog
	cmd        *os.Process
	exited     chan struct{}
	killed     bool
	exitStatus int
}

func startProgram(*Config, int, []string) (*program, error) {
	return nil, errors.New("trainers need Linux or macOS: on Windows, run weir in WSL")
}

func (*program) wait() string                       { return "" }
func (*program) close(...[]byte)                    {}
func (*program) terminate(time.Duration)            {}
func (*program) terminateWithin(_, _ time.Duration) {}
func (*program) terminateHung()                     {}
func (*program) noteHello()                         {}

type sharedMemory struct{}

func (sharedMemory) mapRegion(int, int) ([]byte, error) { return nil, errors.ErrUnsupported }
func (sharedMemory) growRegion(*[]byte, int, int) error { return errors.ErrUnsupported }

func (*pool) takeLoadingTurn() (release func()) { return func() {} }
