//go:build unix

package trainer

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"go.uber.org/goleak"

	"weir/internal/faketrainer"
	"weir/internal/suite"
)

// The test binary is also the program that the tests run: its first argument says how it behaves.
// No test may leave a goroutine.
func TestMain(m *testing.M) {
	suite.Isolate()
	if faketrainer.IsTrainerProcess() {
		serveFakeTrainer(os.Args[1], os.Args[2:])
	}
	processExitGracePeriod = time.Second
	goleak.VerifyTestMain(m)
}

type message = faketrainer.Message

// serveFakeTrainer is a trainer with T(x) = x - (client + 1) in each element.
func serveFakeTrainer(how string, args []string) {
	p := &faketrainer.Trainer{Dim: 5}
	p.Describe = message{
		"tensors": []any{
			message{"name": "weight", "shape": []int{4}, "role": "param", "at": 0},
			message{"name": "mean", "shape": []int{}, "role": "mean", "at": 4},
		},
		"metrics": []any{message{"name": "accuracy", "larger": true}, message{"name": "loss", "larger": false}},
	}
	p.Start = func(x []float32) {
		for i := range x {
			x[i] = float32(i)
		}
		if how == "starts with nan" {
			x[3] = float32(math.NaN())
		}
	}
	p.Work = func(m message, state []byte, x []float32) (message, []byte) {
		client := m["client"].(float64)
		for i := range x {
			x[i] -= float32(client + 1)
		}
		done := message{"loss": 2.5, "rms": 3, "steps": 4}
		if client == 1 { // the other clients never fail
			injectFailure(p, how, args, x, done)
		}
		return done, append(state, byte(client))
	}
	p.Evaluate = func(x []float32) message {
		sum := 0.
		for _, v := range x {
			sum += float64(v)
		}
		if how == "null" {
			sum = math.NaN() // which JSON writes as null
		}
		return message{"loss": sum, "accuracy": 0.5}
	}
	switch how {
	case "counts":
		rounds := 0
		p.Work = func(m message, _ []byte, _ []float32) (message, []byte) {
			if m["client"] != p.Welcome["client"] {
				panic(fmt.Sprintf("client %v works for client %v", p.Welcome["client"], m["client"]))
			}
			if rounds++; rounds == 3 && m["client"] == 1. && createMarker(args) {
				os.Exit(5)
			}
			return message{"steps": rounds}, nil
		}
	case "private":
		makePrivate(p)
	case "watches the cancel flag":
		p.Work = func(m message, _ []byte, _ []float32) (message, []byte) {
			if m["client"] == 1. {
				createMarker(args)
				if !suite.PollUntil(func() bool { return p.Cancelled(m) }) {
					panic("the round was not cancelled")
				}
			}
			return nil, nil
		}
	case "stream", "old":
		p.Hello = map[string]message{"stream": {"vectors": "stream"}, "old": {"protocol": 7}}[how]
	case "silent":
		fmt.Println("no trainer at all")
		os.Exit(3)
	case "killed":
		panic(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	case "huge":
		p.Hello = message{"text": string(make([]byte, maxMessageBytes))}
	case "overlaps":
		p.Describe["tensors"].([]any)[1].(message)["at"] = 0
	case "changes":
		if !createMarker(args) {
			p.Describe["tensors"].([]any)[0].(message)["shape"] = []int{4, 1}
		}
	case "big":
		dim, err := strconv.Atoi(args[0])
		if err != nil {
			panic(err)
		}
		*p = faketrainer.Trainer{Dim: dim}
	}
	p.Serve()
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// createMarker creates the file that the first argument names, and reports whether it is new.
func createMarker(args []string) bool {
	f, err := os.OpenFile(args[0], os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return false
	}
	f.Close()
	return true
}

// injectFailure does what a program does that fails in the middle of a round.
func injectFailure(p *faketrainer.Trainer, how string, args []string, x []float32, done message) {
	switch how {
	case "past":
		unsafe.Slice(&x[0], len(x)+1)[len(x)] = 1
	case "blocks": // until the test removes the marker
		if createMarker(args) && !suite.PollUntil(func() bool { return !fileExists(args[0]) }) {
			panic("the test has not released the round")
		}
	case "blocks, then dies":
		injectFailure(p, "blocks", args, x, done)
		os.Exit(5)
	case "changes":
		os.Exit(5)
	case "exits":
		if createMarker(args) {
			os.Exit(5)
		}
	case "dies":
		fmt.Println("last words")
		panic(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	case "hangs":
		if !fileExists(args[0]) {
			stacks := make(chan os.Signal, 1)
			signal.Notify(stacks, syscall.SIGUSR1)
			signal.Ignore(syscall.SIGTERM)
			createMarker(args)
			<-stacks
			fmt.Println("here are my stacks")
			time.Sleep(time.Hour)
		}
	case "leaves a child":
		if createMarker(args) {
			child := exec.Command("sleep", "1000")
			child.ExtraFiles = []*os.File{p.Socket()}
			child.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // out of reach
			if err := child.Start(); err != nil {
				panic(err)
			}
			if err := os.WriteFile(args[0], []byte(strconv.Itoa(child.Process.Pid)), 0o666); err != nil {
				panic(err)
			}
			os.Exit(5)
		}
	case "hangs up":
		p.Socket().Close()
		time.Sleep(time.Hour)
	case "fails":
		p.Send(message{"op": "failed", "slot": 0, "error": "ValueError: no luck", "traceback": "Traceback:\n  line 3"})
		time.Sleep(time.Hour)
	case "unsupported":
		p.Send(message{"op": "failed", "slot": -1, "error": "stem.weight has changed"})
		time.Sleep(time.Hour)
	case "wrong slot":
		done["slot"] = 9
	case "garbage":
		p.Write([]byte("\x03\x00\x00\x00{{{"))
	case "nan":
		x[2] = float32(math.NaN())
	case "null":
		done["loss"] = math.NaN()
	}
}
