package transport

import (
	"strings"

	"weir/protocol"
)

// isClientUnknownInRelease070 reads the reply of a leader up to release 0.7.0, which does not set IsClientUnknown.
func isClientUnknownInRelease070(reply protocol.Reply) bool {
	return strings.HasPrefix(reply.Error, protocol.NoSuchClient)
}
