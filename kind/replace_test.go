package kind

import (
	"io"
	"testing"
)

func TestAModuleReplacesABuiltInKind(t *testing.T) {
	type builtIn struct{}
	table := Table[any]{&List{What: "rule"}}
	table.Add(Kind[any]{Name: "table", Default: builtIn{}})
	table.Add(Kind[any]{Name: "table", Default: io.Discard}) // a struct of another module
	if got, err := table.Get("table"); err != nil || got != io.Discard || len(table.Members) != 1 {
		t.Errorf("got %T of %v, %v", got, table.Names(), err)
	}
}
