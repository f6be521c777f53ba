package mask

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// The sizes of a group. With two members, each would learn the other's update from the model.
const (
	MinMembers = 3
	MaxMembers = 64 // the offers of all members must fit into one message
)

const (
	publicKeyBytes     = 32
	maxCredentialBytes = 2 << 10
	maxSize            = 1 << 40
	// maxTotalPerSize bounds N/n. A member that inflates its size would otherwise round the other
	// members' updates to zero, one after another.
	maxTotalPerSize = 1000
)

// ErrRefused is wrapped by the errors of NewPending and Mask. Their texts quote no data.
var ErrRefused = errors.New("secure aggregation refused the round")

func newRefusal(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Context is what all members of a round must agree on. Each member computes it by itself, and
// takes no part of it from an offer.
type Context struct {
	Run     [sha256.Size]byte // digest of all that defines the training
	Base    [sha256.Size]byte // HashModel of the model that the member trained from
	Round   uint64
	Members []string // the identities of the pinned members, in the same order at each of them

	// Orders holds what else the leader has told the member, and its training depends on: the number
	// of the base version, which sets a scheduled learning rate, and the semantics version. They enter
	// the mask of each pair of members, whose masks then cancel only if both had the same orders.
	Orders [2]uint64
}

// Offer announces that a member has a final update, and the one-time key that will mask it.
type Offer struct {
	Size       uint64 // the member's number of samples, which is its weight
	Key        []byte // X25519 public key
	Credential []byte // Signer.Credential
	Signature  []byte // Ed25519, over the context, the member's index, Size and Key
}

// IsWellFormed reports whether the offer's fields are within their bounds. It verifies no signature.
func (o *Offer) IsWellFormed() bool {
	return o.Size > 0 && o.Size <= maxSize && len(o.Key) == publicKeyBytes && len(o.Signature) == ed25519.SignatureSize &&
		len(o.Credential) <= maxCredentialBytes
}

// Signer signs a member's offers.
type Signer struct {
	Member     string // its entry in Context.Members
	Key        ed25519.PrivateKey
	Credential []byte // proves to the other members that Key signs for Member
}

// Identify verifies a Signer's credential, and returns its member and its public key.
type Identify func(credential []byte) (member string, key ed25519.PublicKey, err error)

// hashOffer returns what the member with the given index signs.
func (c *Context) hashOffer(index int, o *Offer) []byte {
	le := binary.LittleEndian
	b := append([]byte("weir mask offer 1 "), c.Run[:]...)
	b = append(b, c.Base[:]...)
	b = le.AppendUint64(le.AppendUint64(b, c.Round), uint64(len(c.Members)))
	for _, member := range c.Members {
		b = append(le.AppendUint64(b, uint64(len(member))), member...)
	}
	b = le.AppendUint64(le.AppendUint64(b, uint64(index)), o.Size)
	sum := sha256.Sum256(append(b, o.Key...))
	return sum[:]
}

// List identifies the offers of a round. Masks cancel only between members that had the same list.
type List struct {
	Hash  [sha256.Size]byte
	Total uint64 // N, the sum of the sizes
}

// verifyOffers checks that offers has one valid offer of each member, in the members' order.
func (c *Context) verifyOffers(offers []Offer, identify Identify) (list List, err error) {
	if len(offers) != len(c.Members) {
		return list, newRefusal("the leader listed %d offers for a group of %d", len(offers), len(c.Members))
	}
	all := sha256.New()
	for i, pinned := range c.Members {
		o := &offers[i]
		if !o.IsWellFormed() {
			return list, newRefusal("the offer of %s is malformed", pinned)
		}
		member, key, err := identify(o.Credential)
		if err != nil || member != pinned {
			return list, newRefusal("the offer listed for %s is not from that member", pinned)
		}
		hash := c.hashOffer(i, o)
		if !ed25519.Verify(key, hash, o.Signature) {
			return list, newRefusal("the offer of %s was altered, or is for another run, group, round or model", pinned)
		}
		all.Write(hash)
		list.Total += o.Size
	}
	for i := range offers {
		if offers[i].Size*maxTotalPerSize < list.Total {
			return list, newRefusal("%s has %d of the group's %d samples, which is under 0.1%%: group sites of similar size",
				c.Members[i], offers[i].Size, list.Total)
		}
	}
	all.Sum(list.Hash[:0])
	return list, nil
}
