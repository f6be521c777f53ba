package config

import (
	"strings"
	"testing"

	"weir/privacy"
)

func TestTheVerdictStatesWhatWeirCannotCheck(t *testing.T) {
	for test, assumesPublicData := range map[string]bool{"none": false, "public": true} {
		cfg, err := newPrivate("sample", "privacy.test="+test)
		if err != nil {
			t.Fatal(err)
		}
		verdict := cfg.PrivacyStatement(true, privacy.NoisePlan{}).Verdict()
		if !strings.Contains(verdict, "the same data") || !strings.Contains(verdict, "initial model") ||
			strings.Contains(verdict, "only public data") != assumesPublicData {
			t.Errorf("privacy.test %s: %s", test, verdict)
		}
	}
}
