package atomicfile

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestWriteUncachedKeepsEveryByte(t *testing.T) {
	content := make([]byte, 2*directBlockBytes+directAlignment+1)
	rand.NewChaCha8([32]byte{}).Read(content) //nolint:errcheck // never fails
	path := filepath.Join(t.TempDir(), "file")
	for _, size := range []int{len(content), directBlockBytes, directAlignment, 1, 0} {
		err := WriteUncached(path, func(w io.Writer) error {
			for piece := range slices.Chunk(content[:size], 100_003) {
				if _, err := w.Write(piece); err != nil {
					return err
				}
			}
			return nil
		})
		if got, readErr := os.ReadFile(path); err != nil || readErr != nil || !bytes.Equal(got, content[:size]) {
			t.Errorf("%d bytes came back as %d other bytes: %v, %v", size, len(got), err, readErr)
		}
	}
}
