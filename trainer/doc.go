// Package trainer runs external programs, in any language, that do the clients' local training.
//
// A Pool starts several processes of one program, and speaks the protocol of PROTOCOL.md with each:
// a socket carries messages, and shared memory carries vectors. Each process has two slots in that
// memory (double buffering), so that the next model is ready when it finishes a round. The process
// inherits both descriptors, so there is no address to find, no permission to set, and nobody else
// can connect.
//
// A round depends only on its request and the model. So when a process crashes or hangs, another
// process repeats its rounds with the same result.
//
// Each process has three goroutines: superviseProcess starts it and waits for its exit,
// readMessages reads its messages, and limitSize keeps its log short. Callers of Work write to the
// socket themselves.
package trainer
