package protocol

// NodeRequest is a download request to one node. At most one of its pointers is set, and Part is then
// ignored.
type NodeRequest struct {
	Part
	// Want asks this node for an Offer.
	Want *Want `json:",omitzero"`
	// Stripe asks for a range of a download that another node has offered.
	Stripe *Stripe `json:",omitzero"`
	// Done says that the worker needs no more of a download, which a node that has sent only some of
	// the bytes cannot know. It has no answer.
	Done *Part `json:",omitzero"`
}

// Stripe is a range of a download. The answer is empty unless the node has that download with the
// same size, and so with the same encoding.
type Stripe struct {
	Part
	Bytes int // Offer.Bytes
}
