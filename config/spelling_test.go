package config

import (
	"strings"
	"testing"

	"weir/ledger"
)

// The keys that spell the adaptive policy mean FedBuff if the user wrote them, and every encoding
// keeps that meaning.
func TestFedBuffKeepsItsMeaning(t *testing.T) {
	const (
		base   = "clients: {count: 8}\n"
		stated = base + "aggregate: {kind: fedbuff, size: 2, memory: mean}\n"
	)
	storedBy := func(text string, rules ledger.Rules) string {
		return string(loadText(t, "run.yaml", text).UnderRules(rules).Written())
	}
	for name, c := range map[string]struct {
		text       string
		isAdaptive bool
	}{
		"no kind":                {base, true},
		"a size without a kind":  {base + "aggregate: {size: 2}", true},
		"adaptive":               {base + "aggregate: {kind: adaptive}", true},
		"fedbuff":                {stated, false},
		"fedbuff without a size": {base + "aggregate: {kind: fedbuff, memory: mean}", false},
		"default run of 0.4.0":   {storedBy(base, ledger.RulesV5), true},
		"fedbuff run of 0.4.0":   {storedBy(stated, ledger.RulesV5), true},
		"default run of 0.3.0":   {storedBy(base, ledger.RulesV4), false},
		"fedbuff run of 0.3.0":   {storedBy(stated, ledger.RulesV4), false},
	} {
		cfg := loadText(t, "config.yaml", c.text)
		encodings := map[string][]byte{"file": []byte(c.text), "YAML": cfg.YAML(), "Shared": cfg.Shared(), "Written": cfg.Written()}
		for encoding, text := range encodings {
			if got := loadText(t, "config.yaml", string(text)).Ledger().IsAdaptive(); got != c.isAdaptive {
				t.Errorf("%s as %s: adaptive is %t", name, encoding, got)
			}
		}
		inLog := cfg.Ledger()
		if inLog.StatesFedBuff = StatesFedBuff(cfg.Shared()); inLog.IsAdaptive() != c.isAdaptive {
			t.Errorf("%s: the log has another meaning", name)
		}
		if !cfg.UnderRules(ledger.RulesV5).Ledger().IsAdaptive() {
			t.Errorf("%s: a run that 0.4.0 began changes its policy", name)
		}
	}
}

// Workers of earlier releases compare digests, which must not depend on the meaning.
func TestTheMeaningOfFedBuffIsNoSetting(t *testing.T) {
	implied := loadText(t, "run.yaml", "clients: {count: 8}")
	stated := loadText(t, "run.yaml", strings.TrimPrefix(string(implied.Shared()), adaptiveComment))
	if stated.Ledger().IsAdaptive() || stated.Digest() != implied.Digest() {
		t.Errorf("differences: %q", Differences(implied.Shared(), stated.Shared()))
	}
}
