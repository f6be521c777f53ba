package words

import (
	"math"
	"testing"
)

func TestBytesHaveThreeDigits(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0 B", 512: "512 B", 999: "999 B", 1000: "1 kB", 1_200_000: "1.2 MB", 12_345_678: "12.3 MB", 999_499: "999 kB", 999_600: "1 MB",
		1e9: "1 GB", 1e15: "1 PB", math.MaxUint64: "18.4 EB",
	} {
		if got := Bytes(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}
