// Package compress makes updates small, and keeps what compression leaves out for later updates.
//
// The equations and sources are in docs/algorithms.md#compression, and the byte format in FORMAT.md
// in this folder.
//
// # Terms
//
// An update is a vector g in R^d, a gradient or a pseudo-gradient, that the server adds to a
// weighted sum. A compressor C sends a part of a vector p. It is a contraction with delta in (0, 1]
// when E||C(p)-p||^2 <= (1-delta) ||p||^2. A feedback rule makes p from g and from what earlier
// updates left out. A fragment is a contiguous slice of the coordinates. A frame is one encoded
// fragment of one update, at most MaxFrame bytes. Top-k and random-k choose within a fragment.
//
// A Codec follows from configuration, dimension and seed, and is shared by server and clients. An
// Encoder is the scratch memory of one goroutine. A Memory is the feedback state of one client; a
// Mirror is the server's copy of it:
//
//	// client
//	update, stats, err := encoder.Encode(buf, id, m, g)
//
//	// server
//	header, err := codec.Check(update)
//	for rest := update; len(rest) > 0; {
//		f, after, err := codec.Parse(rest)
//		codec.Add(sum, weight, f) // or Advance
//		rest = after
//	}
//
// Where both are one process, Encoder.Make gives the same frames, and no bytes are written.
//
// # Compressors
//
//	identity   all of p; sparse where that saves a third                  delta = 1
//	topk       the k largest of a fragment                                k/n
//	blocktopk  the k largest of every block of 4096                       k/4096
//	randk      k coordinates that both sides draw from the seed           k/n in expectation
//	sign       (||p||_1/n) sign(p) in every block of 4096; sign(0) = 0    ||p||_1^2/(n ||p||^2)
//	quant      stochastic b-bit codes in every block of 256               1/(1+omega)
//
// Each compressor has its own file with its config keys, and an entry in the table Compressors.
// Another module adds a compressor with Compressors.Add: see Block.
//
// Ties go to the lowest index, and zeros are never chosen. Delta of sign is 2/pi for Gaussian
// values; that of quant is at least .996, .57 and .12 for 8, 4 and 2 bits.
//
// The values that topk, blocktopk and randk choose are sent as float32, bf16, or 8, 4 or 2-bit
// codes with a scale for every 256. Codes are rounded to the nearest. The feedback rule keeps what
// both steps leave out.
//
// # Feedback rules
//
// A client's memory has three vectors: e is the error that is still to be sent, h an estimate of g
// that the server mirrors, and v a running mean of g. An update carries q. The server decodes it to
// q, or to h after h += q under a rule with h.
//
//	none      q = C(g)                                              decodes to q
//	forget    the same; nothing is remembered                       q
//	ec        p = beta e + g; q = C(p); e = p - q                   q     EF14, Seide et al. 2014
//	ef21      q = C(g - h); h += q                                  h     Richtarik et al. 2021
//	ef21m     v = (1-m) v + m g, v_0 = g_0; q = C(v - h); h += q    h     Fatkhullin et al. 2023
//	econtrol  q = C(eta e + g - h); e += g - h - q; h += q          h     Gao et al. 2024
//
// With eta auto, econtrol starts at delta, at most 1/4, and halves eta when its error grows too
// large (Stats.Halved).
//
// # The end of an update
//
// Under a rule with h the server decodes each update of a client exactly once, in order and without
// a gap; Cursor says which is next. It decodes an update of weight 0 too. The client keeps the
// frames of an update until it learns one of three outcomes, in the order of its updates:
//
//   - Committed: nothing to do.
//   - Decoded with weight 0, because it was too stale: Expire adds what it decoded to back to e.
//   - Refused or lost, and so never decoded: Return adds it back to e. Under a rule with h the
//     server cannot decode later updates either, so Return takes them all, sets h to 0 and begins a
//     new feedback epoch. The first update of the epoch resets the server's mirror.
//
// A client that has lost its memory begins an epoch above its last, with NewMemory.
//
// So nothing is lost. At every moment, for ec with beta 1 and for econtrol,
//
//	sum of committed updates + e + what pending updates decode to  =  sum of all g.
//
// The rules none, ef21 and ef21m drop what C leaves out, and ec with beta below 1 drops a share of
// e. What they do send is never lost: an update that comes back is kept in e and added to the next
// g, once.
//
// Rule forget is for a client that alone changes its part of x and sends x_i - T_i(x). Whatever was
// left out or refused is still missing in x, so the next difference contains it.
//
// # Memory of the server
//
// Memory per-client: a Mirror of d values for each client. An update decodes to the client's h_i,
// and any weight applies.
//
// Memory mean: only H = sum p_i h_i. Add adds to it with weight p_i; it is applied at every version
// and never cleared. Clients that are away keep contributing their last estimate, and the equation
// above holds over versions in which all clients take part. One client cannot be taken out of H. So
// Return steps the client's h back instead of beginning an epoch, and a client that lost its memory
// cannot return under its number.
//
// # Statistics
//
// The last Config.Means coordinates are never compressed. With Encoder.Base they are sent as values,
// outside the feedback rule: see statistics.go.
//
// # Replication
//
// Frames, memories and decoded sums are the same bits on every build. The package reads no clock,
// draws from no global source, starts no goroutine, and allocates nothing once its buffers have
// grown.
package compress
