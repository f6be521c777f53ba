package hostnames

import (
	"strings"
	"testing"

	"weir/internal/finding"
)

var names = Names{
	Clients:   []string{"gpu1", "gpu2 slot 0", "gpu2 slot 1"},
	Processes: map[string]string{"worker-0": "gpu1", "worker-1": "gpu2", "node-1": "gpu2"},
}

func TestSentencesNameMachines(t *testing.T) {
	for text, want := range map[string]string{
		"client 1 on worker-1 has been training: check the machine of worker-1": "gpu2 slot 0 has been training: check the machine of gpu2",
		"client 0's transfers, clients 0, 2 and 7":                              "gpu1's transfers, gpu1, gpu2 slot 1 and client 7",
		"clients 0, 1 and 2 more":                                               "gpu1, gpu2 slot 0 and 2 more",
		"other clients with failed rounds: 0, 1":                                "other machines with failed rounds: gpu1, gpu2 slot 0",
		"Worker worker-0 computes slowly.":                                      "gpu1 computes slowly.",
		"node-1 is lost, and so is worker-9":                                    "node-1 on gpu2 is lost, and so is worker-9",
		"see files/worker-1, worker-1/3.log, worker-1.log; weir lead node-1":    "see files/worker-1, worker-1/3.log, worker-1.log; weir lead node-1",
	} {
		got := names.Replace(text)
		if got != want || names.Replace(got) != got || (Names{}).Replace(text) != text {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnAbsentMachineIsNamedOnce(t *testing.T) {
	f := finding.New(finding.AbsentSites, finding.Evidence{"sites": "worker-0"}).Of(0).WithText()
	if named := names.ReplaceInFinding(f); !strings.HasSuffix(named.Text, "absent: gpu1") || named.Evidence["sites"] != "worker-0" {
		t.Errorf("got %+v", named)
	}
}

func TestAFindingCallsSitesMachines(t *testing.T) {
	for text, want := range map[string]string{
		"3 of 9 versions were made without some sites; absent: client 0": "3 of 9 versions were made without some machines; absent: gpu1",
		"2 evaluations lack a site, and have the other sites' data":      "2 evaluations lack a machine, and have the other machines' data",
		"a site-packages folder has a site.yaml":                         "a site-packages folder has a site.yaml",
	} {
		f := finding.Finding{Kind: finding.AbsentSites, Text: text}
		if got := names.ReplaceInFinding(f).Text; got != want || (Names{}).ReplaceInFinding(f).Text != text {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAQuoteKeepsItsWords(t *testing.T) {
	f := finding.New(finding.ScriptCrashed, finding.Evidence{"count": 2}).Of(0).Quoting("failed: no client 1")
	named := names.ReplaceInFinding(f)
	if want := "the script of gpu1 has crashed 2 times; in its first crash, it failed: no client 1"; named.Text != want || named.Key() != f.Key() {
		t.Errorf("got %q", named.Text)
	}
}
