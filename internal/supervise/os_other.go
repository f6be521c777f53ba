//go:build !unix

package supervise

func renice(int, int) {}
