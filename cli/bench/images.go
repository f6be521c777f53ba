package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// Each benchmark client holds 20 images of 784 pixels, so that the models have the sizes that other
// systems were measured with. The pixels are noise: the speed of a step does not depend on what is
// learned.
const (
	clientCount      = 500
	samplesPerClient = 20
	imageSidePixels  = 28
	classCount       = 10
)

// writeNoiseImages writes an idx data set into a temporary folder, which the caller must remove.
func writeNoiseImages() (dir string, err error) {
	if dir, err = os.MkdirTemp("", "weir-bench-*"); err != nil {
		return "", err
	}
	for part, n := range map[string]int{"train": clientCount * samplesPerClient, "t10k": 100} {
		pixels := binary.BigEndian.AppendUint32(nil, 0x803) // idx: unsigned bytes, 3 dimensions
		labels := binary.BigEndian.AppendUint32(nil, 0x801)
		labels = binary.BigEndian.AppendUint32(labels, uint32(n))
		for _, size := range []int{n, imageSidePixels, imageSidePixels} {
			pixels = binary.BigEndian.AppendUint32(pixels, uint32(size))
		}
		random := rand.New(rand.NewPCG(1, uint64(n)))
		for i := range n {
			labels = append(labels, byte(i%classCount))
			for range imageSidePixels * imageSidePixels {
				pixels = append(pixels, byte(random.Uint32()))
			}
		}
		if err := os.WriteFile(filepath.Join(dir, part+"-images-idx3-ubyte"), pixels, 0o600); err != nil {
			return dir, err
		}
		if err := os.WriteFile(filepath.Join(dir, part+"-labels-idx1-ubyte"), labels, 0o600); err != nil {
			return dir, err
		}
	}
	return dir, nil
}
