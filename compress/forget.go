package compress

import "weir/kind"

// Forget is like None, but drops returned updates instead of resending them. It suits a client that
// exclusively owns a block of the model, whose next difference includes them anyway.
type Forget struct{}

var forgetKind = kind.Kind[Feedback]{
	Name: "forget", Doc: "no error feedback, and refused updates are not resent: for clients that each own a block of the model",
	Default: Forget{},
}

func (Forget) implementation() feedbackImpl {
	return feedbackImpl{feedbackTraits{dropsReturnedUpdates: true}, noFeedbackRule[float32]{}, noFeedbackRule[float64]{}}
}
