package trainer

import "testing"

func TestOutlineQuotesNoData(t *testing.T) {
	const traceback = "Traceback (most recent call last):\n  ..."
	for want, e := range map[string]*Error{
		"train.py:15: ValueError": (&reportedError{Error: "train.py:15: ValueError: not a float: 'Ada'", Traceback: traceback}).toError(),
		"pandas.errors.Bad":       (&reportedError{Error: "pandas.errors.Bad", Traceback: traceback}).toError(),
		"ended with status 3":     {What: "ended with status 3: Ada is positive"},
		"":                        (&reportedError{Error: "Ada: is positive"}).toError(), // a program in another language
	} {
		if got := e.Outline(); got != want {
			t.Errorf("%q has the outline %q, want %q", e.What, got, want)
		}
	}
}
