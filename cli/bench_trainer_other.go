//go:build !unix

package cli

import "errors"

func runNoopTrainer(int) error { return errors.New("trainers need Linux or macOS") }
