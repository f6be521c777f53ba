//go:build unix

package cli

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"

	"weir/internal/player"
)

func init() { programs["faulty"] = playChecked }

// playChecked is a trainer with the fault that its first argument names.
func playChecked() {
	fault, rounds := os.Args[1], 0
	p := player.Player{Dim: 3}
	p.Describe = player.Message{"tensors": []any{
		player.Message{"name": "weight", "shape": []int{2}, "role": "param", "at": 0},
		player.Message{"name": "bias", "shape": []int{1}, "role": "param", "at": 2},
	}}
	p.Start = func(x []float32) {
		if fault == "start" {
			x[2] = rand.Float32() + 1
		}
	}
	p.Work = func(m player.Message, state []byte, x []float32) (player.Message, []byte) {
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
				p.Say(player.Message{"op": "failed", "slot": -1, "error": "head.bias has changed"})
			}
		case "warns":
			return player.Message{"warning": fmt.Sprint("weight is rounded in round ", rounds)}, state
		case "reports":
			return player.Message{"steps": rounds}, state
		}
		return nil, state
	}
	if fault == "hides" {
		p.Evaluate = func([]float32) player.Message { return player.Message{"loss": rounds} }
	}
	p.Play()
}
