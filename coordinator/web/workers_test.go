package web

import (
	"fmt"
	"strings"
	"testing"

	"weir/record"
)

func TestTableOfManyWorkersShowsTheGoneAndTheSlow(t *testing.T) {
	var s Status
	for i := range 1000 {
		totals := record.Worker{Rounds: 1, ComputeSeconds: float64(i)}
		s.Workers = append(s.Workers, WorkerStatus{ID: fmt.Sprint(i), Gone: i == 500, Totals: totals})
	}
	if shown, _ := s.SelectShownWorkers(); shown[0].ID != "500" || shown[1].ID != "999" || s.Workers[0].ID != "0" {
		t.Errorf("the table begins with %v, and the status with %v", shown[:2], s.Workers[0])
	}
	if table := workerTable(&s); len(table.Rows) != maxShownWorkers || !strings.Contains(table.Note, "64 of 1000 workers") {
		t.Errorf("%d rows: %s", len(table.Rows), table.Note)
	}
}
