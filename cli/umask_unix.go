//go:build unix

package cli

import (
	"fmt"
	"os"
	"syscall"
)

// umask leaves the user's own mask in WEIR_UMASK, for the files of a prepared script.
func umask(mask int) {
	if own := syscall.Umask(mask); os.Getenv("WEIR_UMASK") == "" {
		_ = os.Setenv("WEIR_UMASK", fmt.Sprintf("%04o", own)) // the name is valid
	}
}
