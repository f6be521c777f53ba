//go:build unix && !linux

package trainer

import (
	"errors"
	"os"
)

func createMemfd() (*os.File, error) { return nil, errors.ErrUnsupported }

func fallocate(*os.File, int64) error { return errors.ErrUnsupported }
