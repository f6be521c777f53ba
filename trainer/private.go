package trainer

import (
	"crypto/rand"
	"encoding/binary"
	"math"
)

// With privacy.kind: sample the trainer adds the noise, and the host cannot see whether it did. The
// checks in this file catch programs that do not know the plan, or follow it by halves. Against a
// program that lies, the protection is the site's review.

// samplePrivacy is the value of the field privacy in welcome and describe.
const samplePrivacy = "sample"

// checkPrivateDescription refuses a program that has not agreed to follow the run's privacy plan,
// before a round has been paid for.
func (p *pool) checkPrivateDescription(d *modelDescription) error {
	if p.run.PrivateSGD == nil || d.Privacy == samplePrivacy {
		return nil
	}
	return &Error{
		What: "does not support privacy.kind: sample: use a weir.Trainer whose work calls weir.train_private",
		Details: "weir.join and the Lightning and Hugging Face callbacks do not support it.\n" +
			"For other languages, see Record-level privacy in trainer/PROTOCOL.md.",
		unsupported: true,
	}
}

// addPrivacyPlan adds the plan to a work request. On a cluster it also replaces the seed: dropout
// masks and augmentations follow an item's position in its batch, so if they were known, one item
// could change the gradients of all that come after it.
func (p *pool) addPrivacyPlan(r *request) {
	if r.Privacy = p.run.PrivateSGD; r.Privacy == nil || p.run.Kind == "sim" {
		return
	}
	var secret [8]byte
	rand.Read(secret[:]) //nolint:errcheck // never fails
	r.Seed = binary.LittleEndian.Uint64(secret[:])
}

// acceptPrivateResponse returns an error, which withholds the update, unless a round has followed
// the privacy plan. It replaces the fields by which secret values would decide what happens to the
// update.
func (p *pool) acceptPrivateResponse(a *response) error {
	plan := p.run.PrivateSGD
	switch {
	case plan == nil:
		return nil
	case a.NoisySteps != plan.Steps:
		return newProtocolError("reports %d noisy steps, but privacy.kind: sample plans %d: the update is withheld", a.NoisySteps, plan.Steps)
	case len(a.state) > 0:
		return newProtocolError("keeps client state, which privacy.kind: sample does not protect: the update is withheld")
	case a.Items < 1:
		return newProtocolError("does not report the items of its data set, which privacy.kind: sample needs: the update is withheld")
	case plan.Delta*float64(a.Items) >= 1:
		return newProtocolError("trains on %d items, so privacy.delta must be below %.3g: the update is withheld", a.Items, 1/float64(a.Items))
	}
	// The batches are secret, so an update stands for all items. One item may have made the loss infinite.
	a.Steps, a.Samples, a.ESS = plan.Steps, a.Items, 0
	if a.RMS, a.Metrics = 0, nil; math.IsNaN(a.Loss) || math.IsInf(a.Loss, 0) {
		a.Loss = unmeasuredLoss
	}
	return nil
}
