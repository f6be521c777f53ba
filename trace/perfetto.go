package trace

import (
	"bufio"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// perfettoEncoder writes Perfetto's native format, a stream of protobuf packets. Readers sort the
// packets by time, and keep packets with equal times in the order written. Times are in
// nanoseconds.
//
// https://perfetto.dev/docs/reference/synthetic-track-event explains the messages. The constants
// below are their field numbers: https://perfetto.dev/docs/reference/trace-packet-proto.
type perfettoEncoder struct {
	out                       *bufio.Writer // retains the first write error, which Flush returns
	messageBuf, annotationBuf []byte
	packetBuf, outputBuf      []byte
}

const (
	fieldTracePacket = 1

	fieldPacketTimestamp  = 8
	fieldPacketSequenceID = 10
	fieldPacketEvent      = 11
	fieldPacketTrack      = 60

	fieldTrackID       = 1
	fieldTrackName     = 2
	fieldTrackParent   = 5
	fieldTrackCounter  = 8
	fieldTrackOrdering = 11
	fieldTrackRank     = 12
	orderByRank        = 3 // a value of fieldTrackOrdering, not a field number

	fieldEventAnnotation   = 4
	fieldEventType         = 9
	fieldEventTrack        = 11
	fieldEventName         = 23
	fieldEventCounterValue = 44
	fieldEventFlowID       = 47

	fieldAnnotationValue = 5
	fieldAnnotationName  = 10
)

// Values of the field TrackEvent.type.
const (
	eventSliceBegin = 1 // opens a slice, nested in the track's open slice if there is one
	eventSliceEnd   = 2 // closes the most recently opened slice
	eventInstant    = 3
	eventCounter    = 4
)

// annotation is a debug annotation: a value that viewers show when its event is selected. A NaN
// is a missing value, and is omitted.
type annotation struct {
	name  string
	value float64
}

// writeTrack writes a track descriptor. The parent track (0 for none) orders its children by rank.
// Viewers merge tracks that share a name and a parent.
func (e *perfettoEncoder) writeTrack(id, parent uint64, rank int, name string, isCounter bool) {
	e.messageBuf = appendVarintField(e.messageBuf[:0], fieldTrackID, id)
	e.messageBuf = appendBytes(e.messageBuf, fieldTrackName, name)
	e.messageBuf = appendVarintField(e.messageBuf, fieldTrackOrdering, orderByRank)
	e.messageBuf = appendVarintField(e.messageBuf, fieldTrackRank, uint64(rank))
	if parent != 0 {
		e.messageBuf = appendVarintField(e.messageBuf, fieldTrackParent, parent)
	}
	if isCounter {
		e.messageBuf = appendBytes(e.messageBuf, fieldTrackCounter, "")
	}
	e.writePacket(fieldPacketTrack, 0)
}

// writeEvent writes a track event. Viewers connect the events of a flow with arrows, in time order.
func (e *perfettoEncoder) writeEvent(kind, track uint64, at int64, name string, flows []uint64, annotations ...annotation) {
	e.messageBuf = appendVarintField(e.messageBuf[:0], fieldEventType, kind)
	e.messageBuf = appendVarintField(e.messageBuf, fieldEventTrack, track)
	if name != "" {
		e.messageBuf = appendBytes(e.messageBuf, fieldEventName, name)
	}
	for _, id := range flows {
		e.messageBuf = appendFixed64Field(e.messageBuf, fieldEventFlowID, id)
	}
	for _, d := range annotations {
		if math.IsNaN(d.value) {
			continue
		}
		e.annotationBuf = appendBytes(e.annotationBuf[:0], fieldAnnotationName, d.name)
		e.annotationBuf = appendFixed64Field(e.annotationBuf, fieldAnnotationValue, math.Float64bits(d.value))
		e.messageBuf = appendBytes(e.messageBuf, fieldEventAnnotation, e.annotationBuf)
	}
	e.writePacket(fieldPacketEvent, at)
}

// writeCounter writes the value that a counter track has from the given time on.
func (e *perfettoEncoder) writeCounter(track uint64, at int64, value float64) {
	e.messageBuf = appendVarintField(e.messageBuf[:0], fieldEventType, eventCounter)
	e.messageBuf = appendVarintField(e.messageBuf, fieldEventTrack, track)
	e.messageBuf = appendFixed64Field(e.messageBuf, fieldEventCounterValue, math.Float64bits(value))
	e.writePacket(fieldPacketEvent, at)
}

// writePacket wraps e.messageBuf in a trace packet and writes the packet.
func (e *perfettoEncoder) writePacket(field protowire.Number, at int64) {
	e.packetBuf = appendVarintField(e.packetBuf[:0], fieldPacketTimestamp, uint64(at))
	e.packetBuf = appendVarintField(e.packetBuf, fieldPacketSequenceID, 1)
	e.packetBuf = appendBytes(e.packetBuf, field, e.messageBuf)
	e.outputBuf = appendBytes(e.outputBuf[:0], fieldTracePacket, e.packetBuf)
	e.out.Write(e.outputBuf)
}

func appendVarintField(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendFixed64Field(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(b, field, protowire.Fixed64Type), v)
}

func appendBytes[T string | []byte](b []byte, field protowire.Number, v T) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(len(v)))
	return append(b, v...)
}
