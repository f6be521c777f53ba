//go:build unix

package cli

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"

	"weir/internal/faketrainer"
)

func init() { programs["faulty"] = playChecked }

// playChecked is a trainer with the fault that its first argument names.
func playChecked() {
	fault, rounds := os.Args[1], 0
	p := faketrainer.Trainer{Dim: 3}
	p.Describe = faketrainer.Message{"tensors": []any{
		faketrainer.Message{"name": "weight", "shape": []int{2}, "role": "param", "at": 0},
		faketrainer.Message{"name": "bias", "shape": []int{1}, "role": "param", "at": 2},
	}}
	p.Start = func(x []float32) {
		if fault == "start" {
			x[2] = rand.Float32() + 1
		}
	}
	p.Work = func(m faketrainer.Message, state []byte, x []float32) (faketrainer.Message, []byte) {
		rounds++
		step := map[string]float64{"unseeded": rand.Float64(), "counts": float64(rounds), "diverges": math.NaN(), "idle": 0}
		if s, faulty := step[fault]; faulty {
			x[1] += float32(s)
		} else {
			x[1]++
		}
		switch fault {
		case "forgets":
			state = fmt.Append(nil, rounds)
		case "late":
			if m["version"].(float64) >= 3 {
				p.Send(faketrainer.Message{"op": "failed", "slot": -1, "error": "head.bias has changed"})
			}
		case "warns":
			return faketrainer.Message{"warning": fmt.Sprint("weight is rounded in round ", rounds)}, state
		case "reports":
			return faketrainer.Message{"steps": rounds}, state
		}
		return nil, state
	}
	if fault == "hides" {
		p.Evaluate = func([]float32) faketrainer.Message { return faketrainer.Message{"loss": rounds} }
	}
	p.Serve()
}
