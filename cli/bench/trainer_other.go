//go:build !unix

package bench

import "errors"

func runNoopTrainer(int) error { return errors.New("trainers need Linux or macOS") }
