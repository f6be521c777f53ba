package cli

import (
	"fmt"
	"io"
	"strings"

	"weir/cli/internal/display"
	"weir/config"
	"weir/privacy"
)

// threatModels says for each kind of privacy who learns what. docs/privacy.md has the same table.
var threatModels = map[string][][]string{
	"sample": {
		{"against", "the nodes, the submitter, other sites, users of the model"},
		{"trusts", "the site's worker, and the trainer that the site has reviewed"},
		{"secret", "noise, batches, losses, metrics, logs and error texts"},
		{"published", "noisy updates, the sizes of the data sets, the schedule"},
		{"not covered", "the schedule and timing, failures, a person's other items, further runs"},
	},
	"client": {
		{"against", "the submitter, other clients, users of the model"},
		{"trusts", "the nodes and NATS, with their disks and operators; the client's worker and trainer"},
		{"secret", "updates, their sums and the noise, which the nodes' folders hold"},
		{"published", "the versions of the model, the schedule"},
		{"not covered", "the schedule and timing, failures, further runs"},
	},
}

// printPrivacyPlan prints what a cluster run of cfg would guarantee, and who would learn what. It
// needs neither data nor trainer, and prints nothing for a config without privacy.
func printPrivacyPlan(out io.Writer, cfg config.Config) (err error) {
	var noise privacy.NoisePlan
	target, isClientLevel := cfg.NoiseTarget(0)
	if isClientLevel {
		if noise, err = privacy.PlanNoise(target); err != nil {
			return err
		}
	}
	s := cfg.PrivacyStatement(true, noise)
	if s == nil {
		return nil
	}
	plan := fmt.Sprintf("at most %d rounds of %d steps; sampling rate %g, clipping norm %g, noise multiplier %.4g",
		s.Rounds, s.Steps, s.Rate, s.Clip, s.NoiseMultiplier)
	if isClientLevel {
		plan = fmt.Sprintf("%d versions, a client in at most %d (separation %d); clipping norm %g, sigma %.4g, decay %.4g, scale %.4g",
			s.Versions, target.Participations(), s.Separation, s.Clip, s.Sigma, s.Decay, s.Scale)
	}
	evaluation, protects := "off; privacy.test: public enables it", "on a cluster; not in a simulation"
	if cfg.Privacy.AllowsEvaluation() {
		evaluation = "published without noise: the test data must be public"
	}
	if !s.Protects {
		protects = "nothing: " + s.WhyNot
	}
	rows := append([][]string{{"guarantee", s.Guarantee()}, {"plan", plan}}, threatModels[s.Kind]...)
	rows = append(rows, []string{"evaluation", evaluation}, []string{"protects", protects})
	if s.Protects {
		rows = append(rows, []string{"assumes", s.Conditions})
	}
	if isClientLevel && s.Separation == 1 {
		rows = append(rows, []string{"hint", "a larger aggregate.separation needs less noise; lower clients.concurrency to allow it"})
	}
	fmt.Fprintf(out, "privacy.kind %s:\n", s.Kind)
	for line := range strings.Lines(display.FormatAligned(rows)) {
		fmt.Fprint(out, "  ", line)
	}
	return nil
}
