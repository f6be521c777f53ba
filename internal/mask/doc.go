// Package mask implements pairwise masking in a fixed group (Bonawitz et al., CCS 2017, without
// dropout recovery). Whoever adds the masked updates of all members obtains their weighted mean.
// Any smaller sum is indistinguishable from random words. docs/secure-aggregation.md has the threat
// model.
//
// A member takes these steps once its update is final:
//
//	pending, err := NewPending(context, signer, size, update)   draws a key, and signs an Offer
//	stream, err := pending.Mask(offers, identify)               verifies all offers, and spends the key
//	stream.Fill(words)                                          encodes and masks the next values
//
// One key masks one update. It comes from the system's generator and is never saved: a mask that
// was derived from a long-term key and a round's number would be used twice after a restart, and
// the difference of the two masked updates would be that of the plain ones.
//
// A member with n of the group's N samples encodes a value u as
//
//	word = roundToEven(2^36 u n / N)  mod 2^64,    |u| < 2^26
//
// The weights n/N sum to 1, so the sum of the words cannot overflow.
package mask
