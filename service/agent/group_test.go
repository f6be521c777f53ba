package agent

import (
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func formatGroup(members ...int) string {
	var all []string
	for _, i := range members {
		all = append(all, fmt.Sprintf("site%d:%032x", i, i))
	}
	return "group: [" + strings.Join(all, ", ") + "]\n"
}

func TestInvalidGroupsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		formatGroup(1, 2): "3 to 64 different sites", formatGroup(1, 2, 2): "3 to 64 different sites",
		"group: [a, b, c]": "NAME:KEY", formatGroup(1, 2, 3) + "data: shared": "needs data: own",
	} {
		if _, err := parseSiteConfig("site", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if s, err := parseSiteConfig("site", []byte(formatGroup(1, 2, 3)+"logs: all")); err != nil || s.Logs != "none" {
		t.Errorf("a site with a group has logs: %s: %v", s.Logs, err)
	}
}

// The audit log has every change of the group, including its removal, and no mere change of order.
func TestGroupChangesAreAudited(t *testing.T) {
	core, warnings := observer.New(zap.WarnLevel)
	a := &agent{Config: Config{Dir: t.TempDir(), Log: zap.New(core)}}
	for _, text := range []string{"runs: 1", formatGroup(1, 2, 3), formatGroup(3, 2, 1), formatGroup(1, 2, 4), "runs: 1"} {
		site, err := parseSiteConfig(a.Dir, []byte(text))
		if err == nil {
			err = a.auditGroupChange(&site)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if entries, _, err := ReadAuditLog(a.Dir); err != nil || len(entries) != 3 || warnings.Len() != 2 {
		t.Errorf("%d warnings, and the entries %+v: %v", warnings.Len(), entries, err)
	}
}
