package protocol

import (
	"reflect"
	"testing"

	"weir/problem"
)

// Whoever adds a field to a report must decide here whether it depends on the client's data.
func TestEveryFieldOfAReportIsClassified(t *testing.T) {
	const leaves, stays, replaced = "leaves", "stays", "replaced"
	classes := map[string]string{
		"Waited": leaves, "Queued": leaves, "Computed": leaves, "Logged": leaves, "Blocked": leaves, "Downloaded": leaves,
		"Returned": leaves, "Void": leaves, "Timing": leaves, "Phases": leaves,
		"Loss": stays, "RMS": stays, "Steps": stays, "Samples": stays, "State": stays, "Size": stays, "ESS": stays, "Metrics": stays,
		"IsLast": stays, "TrainingTime": stays, "Norm": stays, "Cosine": stays, "Contraction": stays, "ErrorNorm": stays, "Eta": stays,
		"ProcessWait": stays, "EvaluationWait": stays, "Waits": stays, "Overlapped": stays,
		"Unmeasured": replaced, "Failure": replaced,
	}
	full := Report{Report: problem.Report{State: []byte{1}, Metrics: problem.Metrics{{Name: "a"}}}, Cosine: new(0.5), Failure: "row 7"}
	full.IsLast, full.Waits = true, Waits{Process: 7}
	full.Timing, full.Phases = Timing{SentAt: 7}, Phases{Upload: 7}
	fields := reflect.VisibleFields(reflect.TypeFor[Report]())
	for _, f := range fields {
		switch v := reflect.ValueOf(&full).Elem().FieldByIndex(f.Index); {
		case v.CanInt():
			v.SetInt(7)
		case v.CanUint():
			v.SetUint(7)
		case v.CanFloat():
			v.SetFloat(7)
		}
	}
	public := full.Disclosed()
	for _, f := range fields {
		got, original := reflect.ValueOf(*public).FieldByIndex(f.Index), reflect.ValueOf(full).FieldByIndex(f.Index)
		switch class := classes[f.Name]; {
		case f.Anonymous || class == replaced:
		case class == "":
			t.Errorf("Report.%s is not classified: may it leave the site of a private run?", f.Name)
		case original.IsZero():
			t.Errorf("this test gives Report.%s no value", f.Name)
		case class == leaves && !got.Equal(original), class == stays && !got.IsZero():
			t.Errorf("Report.%s %s, but is disclosed as %v", f.Name, class, got)
		}
	}
	if !public.Unmeasured || public.Failure != UndisclosedFailure || new(Report).Disclosed().Failure != "" {
		t.Errorf("disclosed %+v", public)
	}
}
