package mask

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
)

// Float is the type of a model's values.
type Float interface{ ~float32 | ~float64 }

const (
	// WordBytes is the size of a masked value.
	WordBytes = 8

	stepsPerUnit = 1 << 36
	maxMagnitude = 1 << 26
	tileLen      = 2048 // values per pass, so that words and masks stay in the CPU cache
	aesKeyBytes  = 32
)

// CheckRange returns an error if the update has a value that cannot be encoded. Such an update must
// not be clipped or replaced by zeros: the first is a wrong result, and the second leaves the other
// members with fewer to hide among.
// describe names the part of the update that has an index.
func CheckRange[T Float](update []T, describe func(index int) string) error {
	for i, v := range update {
		switch {
		case v != v:
			return newRefusal("the update of %s is NaN", describe(i))
		case v >= maxMagnitude || v <= -maxMagnitude:
			return newRefusal("%s changes by 2^26 or more, which masks cannot hold: scale the model's inputs to a deviation near 1", describe(i))
		}
	}
	return nil
}

// HashModel returns the SHA-256 of a model's values. -0 counts as 0, as it does once downloaded.
func HashModel[T Float](x []T) (sum [sha256.Size]byte) {
	h, b := sha256.New(), make([]byte, 0, WordBytes*tileLen)
	for tile := range slices.Chunk(x, tileLen) {
		b = b[:0]
		for _, v := range tile {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(v)+0))
		}
		h.Write(b)
	}
	h.Sum(sum[:0])
	return sum
}

// Pending holds one update, and the only key that can mask it.
type Pending[T Float] struct {
	Offer Offer

	context Context
	index   int
	update  []T
	key     *ecdh.PrivateKey // nil once spent
}

// NewPending draws the key for a final update, which must not change afterwards. size is the
// member's number of samples.
func NewPending[T Float](c Context, signer *Signer, size uint64, update []T) (*Pending[T], error) {
	index := slices.Index(c.Members, signer.Member)
	if index < 0 || len(c.Members) < MinMembers {
		return nil, newRefusal("%s is not in a group of at least %d members", signer.Member, MinMembers)
	}
	if size == 0 || size > maxSize {
		return nil, newRefusal("a member must have between 1 and %d samples", uint64(maxSize))
	}
	if err := CheckRange(update, func(int) string { return "a value" }); err != nil {
		return nil, err
	}
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	o := Offer{Size: size, Key: key.PublicKey().Bytes(), Credential: signer.Credential}
	o.Signature = ed25519.Sign(signer.Key, c.hashOffer(index, &o))
	return &Pending[T]{Offer: o, context: c, index: index, update: update, key: key}, nil
}

// Mask verifies the offers of all members, and returns the stream of the masked update. It spends
// the key even if it fails, so that a leader gets no second attempt with another list.
func (p *Pending[T]) Mask(offers []Offer, identify Identify) (*Stream[T], error) {
	key := p.key
	if p.key = nil; key == nil {
		return nil, newRefusal("the update's key is spent")
	}
	list, err := p.context.verifyOffers(offers, identify)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(offers[p.index].Key, p.Offer.Key) {
		return nil, newRefusal("the leader listed an earlier offer of this member")
	}
	s := &Stream[T]{List: list, rest: p.update, factor: float64(p.Offer.Size) / float64(list.Total) * stepsPerUnit}
	for i := range offers {
		if i == p.index {
			continue
		}
		keystream, err := deriveKeystream(key, offers[i].Key, &list, min(i, p.index), max(i, p.index), p.context.Orders[:]...)
		if err != nil {
			return nil, newRefusal("the key of %s is invalid", p.context.Members[i])
		}
		sign := uint64(1)
		if i < p.index {
			sign = math.MaxUint64 // -1
		}
		s.masks = append(s.masks, pairMask{keystream, sign})
	}
	return s, nil
}

// deriveKeystream returns the mask of the members low and high: AES-256-CTR under HKDF-SHA256 of
// their shared secret. The key is used once, so the counter may start at 0.
func deriveKeystream(own *ecdh.PrivateKey, peerKey []byte, list *List, low, high int, orders ...uint64) (cipher.Stream, error) {
	peer, err := ecdh.X25519().NewPublicKey(peerKey)
	if err != nil {
		return nil, err
	}
	secret, err := own.ECDH(peer) // fails for a point of low order
	if err != nil {
		return nil, err
	}
	info := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32([]byte("weir mask 1 "), uint32(low)), uint32(high))
	for _, order := range orders {
		info = binary.LittleEndian.AppendUint64(info, order)
	}
	key, err := hkdf.Key(sha256.New, secret, list.Hash[:], string(info), aesKeyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewCTR(block, make([]byte, aes.BlockSize)), nil
}

// pairMask is the mask that a member shares with one other. One of the two adds it, and the other
// subtracts it.
type pairMask struct {
	keystream cipher.Stream
	sign      uint64
}

// Stream yields the words of a masked update, once.
type Stream[T Float] struct {
	List List

	rest   []T
	factor float64 // steps per unit, times the member's weight
	masks  []pairMask

	words       [tileLen]uint64
	zeros, mask [WordBytes * tileLen]byte
}

// Fill writes the next len(dst)/WordBytes masked values to dst, little-endian.
func (s *Stream[T]) Fill(dst []byte) {
	le := binary.LittleEndian
	for out := range slices.Chunk(dst, WordBytes*tileLen) {
		words := s.words[:len(out)/WordBytes]
		for j, v := range s.rest[:len(words)] {
			words[j] = uint64(int64(math.RoundToEven(s.factor * float64(v))))
		}
		s.rest = s.rest[len(words):]
		for _, m := range s.masks {
			m.keystream.XORKeyStream(s.mask[:len(out)], s.zeros[:len(out)])
			for j := range words {
				words[j] += m.sign * le.Uint64(s.mask[WordBytes*j:])
			}
		}
		for j, w := range words {
			le.PutUint64(out[WordBytes*j:], w)
		}
	}
}

// AddWords adds masked values to the beginning of sum, modulo 2^64.
func AddWords(sum []uint64, masked []byte) {
	for j := range len(masked) / WordBytes {
		sum[j] += binary.LittleEndian.Uint64(masked[WordBytes*j:])
	}
}

// DecodeMean returns the group's weighted mean, given the sum of all members' words.
func DecodeMean[T Float](sum []uint64) []T {
	mean := make([]T, len(sum))
	for j, word := range sum {
		mean[j] = T(float64(int64(word)) / stepsPerUnit)
	}
	return mean
}
