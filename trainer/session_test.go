package trainer

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The session has no process, so an attempt to terminate one would panic.
func TestTrainerMayPrepareForSixMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warnings := make(chan error, 1)
		s := &session{pool: &pool{config: Config{Warn: func(err error) { warnings <- err }}}}
		defer stopTimer(s.startHelloTimer())
		time.Sleep(6 * time.Minute)
		if len(warnings) != 1 || !strings.Contains((<-warnings).Error(), "keeps waiting") {
			t.Error("the wait is not explained")
		}
	})
}
