package kubernetes

import (
	"context"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/cli/internal/launch"
)

func TestUploadLastsAsLongAsThePodWaits(t *testing.T) {
	const waiting = `{"items": [{"status": {"initContainerStatuses": [{"name": "unpack", "state": {"running": {}}}]}}]}`
	const started = `{"items": [{"status": {"initContainerStatuses": [{"name": "unpack", "state": {"terminated": {}}}]}}]}`
	for _, later := range []string{started, `{"items": []}`} {
		synctest.Test(t, func(t *testing.T) {
			k, began := &backend{deployment: deployment{&launch.Launch{Dir: t.TempDir()}}}, time.Now()
			if err := os.WriteFile(k.JoinPath(launch.ProjectFile), []byte("project"), 0o600); err != nil {
				t.Fatal(err)
			}
			k.run = func(ctx context.Context, _ []string, _ io.Reader, out io.Writer, _ string, args ...string) error {
				answer := later
				switch {
				case slices.Contains(args, "exec"):
					return launch.AwaitDelay(ctx, 24*time.Hour)
				case time.Since(began) < time.Minute:
					return io.ErrUnexpectedEOF
				case time.Since(began) < time.Hour:
					answer = waiting
				}
				_, err := io.WriteString(out, answer)
				return err
			}
			err := k.uploadToPod(t.Context(), "worker")
			if took := time.Since(began); err != nil || took.Truncate(time.Minute) != time.Hour {
				t.Errorf("%s: the upload ended after %v with %v, want an hour and no error", later, took, err)
			}
		})
	}
}
