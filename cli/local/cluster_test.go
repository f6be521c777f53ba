package local

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"weir/config"
	"weir/internal/supervise"
)

// A run ends with the majority of its nodes: one that has timed out or does not come to the end is
// told, and no more.
func TestUpEndsWithTheMajority(t *testing.T) {
	broken := fmt.Errorf("node-2 %w", supervise.ErrCrashLoop)
	wrong := errors.New("node-2: config.yaml: no")
	for _, test := range []struct {
		name string
		ends []nodeExit
		err  error
		says string
	}{
		{"all", []nodeExit{{"node-1", nil}, {"node-2", nil}, {"node-3", nil}}, nil, ""},
		{
			"one lost",
			[]nodeExit{{"node-2", broken}, {"node-1", nil}, {"node-3", nil}},
			nil,
			"the run continues without a node: node-2 died 10 times in a row\n",
		},
		{"two lost", []nodeExit{{"node-2", broken}, {"node-1", broken}}, broken, "the run continues without a node: node-2"},
		{"one told wrong", []nodeExit{{"node-2", wrong}}, wrong, ""},
		{
			"one late",
			[]nodeExit{{"node-1", nil}, {"node-3", nil}},
			nil,
			"node-2 did not finish with the other nodes: see node-2.log\n",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			r := &Cluster{supervisor: new(supervise.Group)}
			for i := range 3 {
				r.Layout.Nodes = append(r.Layout.Nodes, config.Node{ID: fmt.Sprintf("node-%d", i+1)})
			}
			ended := make(chan nodeExit, 3)
			for _, e := range test.ends {
				ended <- e
			}
			err := r.waitForNodes(ended, func(text string) { fmt.Fprintln(&said, text) })
			if !errors.Is(err, test.err) || !strings.HasPrefix(said.String(), test.says) || test.says == "" && said.Len() > 0 {
				t.Errorf("%s: %v, said %q", test.name, err, said.String())
			}
		})
	}
}
