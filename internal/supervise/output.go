package supervise

import (
	"os"
	"strings"
)

// maxMessageBytes limits the text that is kept of a single line or message.
const maxMessageBytes = 1 << 16

// errorPrefix begins the error message that weir prints before it exits.
const errorPrefix = "weir: "

// outputCapture copies a process's output to its log, and keeps the last message in memory to show
// to the user, since the log cannot be written on a full disk.
type outputCapture struct {
	log         *os.File // nil if the log could not be opened
	onDiskFull  func()   // called when the log cannot be written because the disk is full
	partialLine string   // text after the last newline
	message     string   // the last line, or the last error with its indented details
}

// Write never fails: a log that cannot be written must not end the process.
func (o *outputCapture) Write(b []byte) (int, error) {
	if _, err := o.log.Write(b); IsDiskFull(err) {
		o.onDiskFull()
	}
	o.partialLine += string(b)
	for {
		line, rest, complete := strings.Cut(o.partialLine, "\n")
		if !complete {
			break
		}
		o.addLine(line)
		o.partialLine = rest
	}
	o.partialLine = o.partialLine[max(0, len(o.partialLine)-maxMessageBytes):]
	return len(b), nil
}

func (o *outputCapture) addLine(line string) {
	isDetail := strings.HasPrefix(line, "  ") && strings.HasPrefix(o.message, errorPrefix) // such as a traceback
	if isDetail && len(o.message) < maxMessageBytes {
		o.message += "\n" + line
	} else {
		o.message = line
	}
}

// lastMessage returns the last line of the output, or the process's error with its details.
func (o *outputCapture) lastMessage() string { return strings.TrimPrefix(o.message, errorPrefix) }
