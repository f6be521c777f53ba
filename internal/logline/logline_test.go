package logline

import (
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"
)

func TestOtherOutputIsAnError(t *testing.T) {
	for _, line := range []string{
		"", "weir: the trainer did not start\n", "panic: a bug\n", "\tinfo\tan indented line\n", "x\tinfo\tno time\n",
		`{"level":"info"}` + "\n", `{"level":"info","ts":"2026-01-02T03:04:05Z","msg":"cut o`,
	} {
		if got := Parse(line); got.Level != zapcore.ErrorLevel || got.Text != line || !got.Time.IsZero() {
			t.Errorf("%q: %+v", line, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`{"level":"warn","ts":"2026-01-02T03:04:05Z","logger":"trainer","msg":"a\nb","level":3}` + "\n")
	f.Add("2026-01-02T03:04:05Z\tinfo\tjoined\n")
	f.Fuzz(func(t *testing.T, line string) {
		first := Parse(line)
		if again := Parse(first.Text); again.Text != first.Text || again.Level != first.Level || !again.Time.Equal(first.Time) {
			t.Errorf("%+v is read again as %+v", first, again)
		}
		if strings.HasSuffix(line, "\n") && !strings.HasSuffix(first.Text, "\n") {
			t.Errorf("%q has lost its line ending", first.Text)
		}
	})
}
