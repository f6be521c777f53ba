package worker

import (
	"io"
	"math/rand/v2"
	"testing"
	"time"
)

func TestOnlyAnAttemptWithDataIsATransfer(t *testing.T) {
	for _, receivedBytes := range []int64{0, 100} {
		l := downloader[float32]{reader: &modelReader[float32]{}, interrupted: &download[float32]{}}
		l.backoff.random = rand.New(rand.NewPCG(1, 1))
		l.reader.link.totalBytes.Add(5000) // of earlier versions
		d := l.beginAttempt(&modelCache[float32]{}, time.Now())
		l.reader.link.totalBytes.Add(receivedBytes)
		d.err = io.ErrUnexpectedEOF
		l.endAttempt(d, &modelCache[float32]{}, time.Now())
		if got := l.hasFailedWithoutData(); got != (receivedBytes == 0) {
			t.Errorf("after %d bytes: %v", receivedBytes, got)
		}
	}
}
