//go:build !unix

package cli

func umask(int) {} // these systems have no umask
