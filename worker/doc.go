// Package worker is the process that hosts clients: it runs their local training and publishes
// their updates.
//
// # A round
//
// If the process dies between two steps, the next process repeats the later one:
//
//	acquire   a model version at least as new as the assignment's base
//	train     local training from that version, on one of the worker's cores
//	encode    the model delta, with the client's error feedback, into frames
//	write     frames, report and feedback memory to the client's state file, atomically
//	publish   frame by frame, until the ledger has decided on the update
//
// The state file is a write-ahead record: nothing is published before it is on disk, so a restarted
// worker publishes the same bytes. A round whose file was not written never happened. Files are not
// fsynced, since that can take longer than a round; a checksum detects a file that a power cut has
// corrupted. Package client decides which round is next, and applies the outcomes of updates.
// Pipelined clients start from the newest version that the worker has, unless they are paced
// (client.IsPaced).
//
// Outcomes are not written when they arrive, but with the client's next update or when the worker
// exits. After a crash the ledger repeats them: it remembers the last two outcomes of every client,
// and no client has more than two pending updates.
//
// # Goroutines
//
// One goroutine, the event loop, owns all state. The others do the slow work and report back: one
// per core trains and encodes, one publishes, at most one sends a heartbeat, and at most one
// downloads. While a pool goroutine uses a client's feedback memory, no other goroutine touches
// that memory. All goroutines end before Run returns.
package worker
