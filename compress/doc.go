// Package compress implements update compression (sparsification and quantization) with error
// feedback, which carries the compression error over to later updates.
//
// The equations and sources are in docs/compression.md#compression, and the byte format is in
// FORMAT.md in this folder.
//
// # Terms
//
// An update is a vector g in R^d, a gradient or a pseudo-gradient, that the server adds to a
// weighted sum. A compressor C approximates its input p. It is a contraction with delta in (0, 1]
// if E||C(p)-p||^2 <= (1-delta) ||p||^2. A feedback rule computes p from g and from the error of
// earlier updates. A fragment is a contiguous slice of the coordinates. A frame is one encoded
// fragment of one update, at most MaxFrame bytes. Top-k and random-k select within a fragment.
//
// A Codec is determined by configuration, dimension and seed; server and clients use equal codecs.
// An Encoder holds the scratch buffers of one goroutine. A Memory is the error-feedback state of
// one client, and a Mirror is the server's copy of that client's estimate:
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
// Within one process, Encoder.Make produces the same frames without serialising them.
//
// # Compressors
//
//	identity   all of p; sparse if that saves a third                     delta = 1
//	topk       the k largest of a fragment                                k/n
//	blocktopk  the k largest of every block of 4096                       k/4096
//	randk      k coordinates that both sides draw from the seed           k/n in expectation
//	sign       (||p||_1/n) sign(p) in every block of 4096; sign(0) = 0    ||p||_1^2/(n ||p||^2)
//	quant      stochastic b-bit codes in every block of 256               1/(1+omega)
//	lloyd      sign(p) times one of two magnitudes in every block of 512  0.88 for Gaussian values
//
// Each compressor has its own file with its config keys, and an entry in the table Compressors.
// Another module adds a compressor with Compressors.Add: see Block.
//
// Top-k breaks ties by the lowest index and never selects zeros. Delta of sign is 2/pi for Gaussian
// values. Delta of quant is at least 0.996, 0.57 and 0.12 for 8, 4 and 2 bits.
//
// The values selected by topk, blocktopk and randk are sent as float32 or bf16, or are quantized to
// 8, 4 or 2 bits with one scale per 256 values, rounding to nearest. The feedback rule compensates
// for both the sparsification error and the quantization error.
//
// # Feedback rules
//
// A client's memory has three vectors: the residual e is the error not yet sent, the estimate h
// tracks g and is mirrored by the server, and the momentum v is a moving average of g. An update
// carries q. The server decodes it to q or, under a rule with an estimate, to h after h += q.
//
//	none      q = C(g)                                              decodes to q
//	forget    the same; nothing is remembered                       q
//	ec        p = beta e + g; q = C(p); e = p - q                   q     EF14, Seide et al. 2014
//	ef21      q = C(g - h); h += q                                  h     Richtarik et al. 2021
//	ef21m     v = (1-m) v + m g, v_0 = g_0; q = C(v - h); h += q    h     Fatkhullin et al. 2023
//	econtrol  q = C(eta e + g - h); e += g - h - q; h += q          h     Gao et al. 2024
//
// With eta auto, econtrol starts with eta = min(delta, 1/4), and halves eta when the residual grows
// too large (Stats.Halved).
//
// # Outcomes of an update
//
// Under a rule with an estimate, the server decodes each update of a client exactly once, in order
// and without gaps, even if its weight is 0. A Cursor tracks which update is next. The client keeps
// the frames of an update until it learns one of three outcomes, in the order of its updates:
//
//   - Committed: there is nothing to do.
//   - Decoded with weight 0, because it was too stale: Expire adds the decoded value back to e.
//   - Refused or lost, and so never decoded: Return adds it back to e. Under a rule with an
//     estimate the server cannot decode later updates either, so Return takes them all, sets h to 0
//     and starts a new feedback epoch. The first update of an epoch resets the server's mirror.
//
// A client that has lost its memory calls NewMemory with an epoch above its previous one.
//
// Updates are therefore conserved. For ec with beta 1 and for econtrol, the invariant is
//
//	sum of committed updates + e + decoded values of pending updates  =  sum of all g.
//
// The rules none, ef21 and ef21m discard the compression error, and ec with beta below 1 discards a
// fraction of e. What they do send is never lost: a returned update is stored in e and added once
// to the next g.
//
// Rule forget is for a client that exclusively owns a block of x and sends x_i - T_i(x). Anything
// omitted or refused is still missing from x, so the next difference includes it.
//
// # Server memory
//
// With memory per-client, the server keeps a Mirror of d values for each client. An update decodes
// to the client's h_i, and can be given any weight.
//
// With memory mean, the server keeps only H = sum p_i h_i. Add accumulates into H with weight p_i;
// H is applied at every version and never cleared. Offline clients keep contributing their last
// estimate, and the invariant above holds over versions in which all clients take part. A single
// client cannot be removed from H. Return therefore rolls back the client's h instead of starting a
// new epoch, and a client that has lost its memory cannot rejoin under the same id.
//
// # Statistics
//
// The last Config.Means coordinates are never compressed. If Encoder.Base is set, they are sent as
// absolute values and bypass error feedback: see statistics.go.
//
// # Determinism
//
// Frames, memories and decoded sums are bit-identical on every build. The package reads no clock,
// uses no global random source, starts no goroutine, and does not allocate once its buffers have
// grown.
package compress
