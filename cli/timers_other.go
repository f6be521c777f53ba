//go:build !linux

package cli

func reexecWithTimerSlack() {} // only Linux has timer slack
