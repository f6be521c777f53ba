package supervise

import (
	"strings"
	"syscall"
)

// MentionsFullDisk reports whether a line of output is about a full disk or an exceeded quota.
func MentionsFullDisk(line string) bool {
	return strings.Contains(line, syscall.ENOSPC.Error()) || strings.Contains(line, syscall.EDQUOT.Error())
}
