package kafkaserver

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxSizeHint bounds the initial buffer size of a response, which is derived from the size of the last one
// and from the reservation.
const maxSizeHint = 1 << 20

// encode encodes a response with its frame and header. It counts the errors in it if the request has a connection.
func encode(a *api, r *request, resp kmsg.Response) *buffer {
	if r.conn != nil {
		r.conn.s.stats.errors.countResponse(r.conn, resp)
	}
	resp.SetVersion(r.version)
	buf := getBuffer(int(min(a.lastSize.Load(), r.expected/textCopies, maxSizeHint)))
	b := appendResponseHeader(buf.b, r.corrID, resp.IsFlexible() && r.key != int16(kmsg.ApiVersions))
	b = resp.AppendTo(b)
	buf.b = finishFrame(b)
	a.lastSize.Store(int64(len(b)))
	return buf
}

// appendResponseHeader starts a response frame; finishFrame sets its length. The header of ApiVersions has no tagged fields in any version,
// so that clients can decode it before they know the broker's versions.
func appendResponseHeader(b []byte, corrID int32, tags bool) []byte {
	b = append(b, 0, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(corrID))
	if tags {
		b = append(b, 0)
	}
	return b
}

// finishFrame sets the length prefix of a frame that begins at b[0].
func finishFrame(b []byte) []byte {
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}
