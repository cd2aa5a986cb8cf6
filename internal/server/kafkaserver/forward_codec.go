package kafkaserver

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Format of forwarded messages: big endian; strings and bytes follow a length of 4 bytes (-1 for null):
//
//	request       version 1 | 1 | api key 2 | api version 2 | client id | principal | host | body
//	creation      version 1 | 2 | count 4 | names
//	producer ids  version 1 | 3 | broker 4 | broker epoch 8 | count 4
//	creation      version 1 | 4 | client id | principal | host | count 4 | names, from metadata.version 2 on
//
// The bodies of a request and its answer are in Kafka's format, without headers. The answer to a creation lists name, topic ID, error code
// and message; the answer to a producer IDs request contains the first ID and the one after the last.
const forwardVersion = 1

type forwardKind uint8

const (
	forwardRequest     forwardKind = 1
	forwardCreate      forwardKind = 2
	forwardProducerIDs forwardKind = 3
	forwardAuthored    forwardKind = 4 // a creation that names the client that caused it
)

// maxForwardedTopics bounds the topics of one creation. A Metadata request cannot name more within its frame.
const maxForwardedTopics = 1 << 20

var errForwarded = errors.New("malformed forwarded request")

// forwarded is a decoded request from another node. body aliases the decoded buffer.
type forwarded struct {
	kind         forwardKind
	key, version int16
	clientID     *string
	principal    string
	host         string
	body         []byte
	names        []string
	broker       int32
	epoch        int64
	count        int
}

func appendInt64(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

func appendText(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

func appendForwardedRequest(b []byte, r *request, body []byte) []byte {
	b = append(b, forwardVersion, byte(forwardRequest))
	b = binary.BigEndian.AppendUint16(b, uint16(r.key))
	b = binary.BigEndian.AppendUint16(b, uint16(r.version))
	if r.clientID == nil {
		b = binary.BigEndian.AppendUint32(b, 0xffffffff)
	} else {
		b = appendText(b, *r.clientID)
	}
	b = appendText(b, r.principal())
	b = appendText(b, r.host)
	b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
	return append(b, body...)
}

func appendForwardedCreation(b []byte, names []string) []byte {
	return appendNames(append(b, forwardVersion, byte(forwardCreate)), names)
}

func appendAuthoredCreation(b []byte, by metadata.Author, names []string) []byte {
	b = append(b, forwardVersion, byte(forwardAuthored))
	for _, s := range [...]string{by.ClientID, by.Principal, by.Address} {
		b = appendText(b, s)
	}
	return appendNames(b, names)
}

func appendNames(b []byte, names []string) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(names)))
	for _, n := range names {
		b = appendText(b, n)
	}
	return b
}

func appendForwardedProducerIDs(b []byte, broker int32, epoch int64, count int) []byte {
	b = append(b, forwardVersion, byte(forwardProducerIDs))
	b = binary.BigEndian.AppendUint32(b, uint32(broker))
	b = appendInt64(b, epoch)
	return binary.BigEndian.AppendUint32(b, uint32(count))
}

func decodeForwarded(b []byte) (*forwarded, error) {
	d := readForwarded(b)
	if v := d.Int8(); v != forwardVersion {
		return nil, fmt.Errorf("%w: version %d", errForwarded, v)
	}
	f := &forwarded{kind: forwardKind(d.Int8())}
	switch f.kind {
	case forwardRequest:
		f.key, f.version = d.Int16(), d.Int16()
		f.readClient(d)
		f.body = d.text()
	case forwardCreate, forwardAuthored:
		if f.kind == forwardAuthored {
			f.readClient(d)
		}
		n := d.count(4, maxForwardedTopics)
		f.names = make([]string, 0, n)
		for range n {
			f.names = append(f.names, string(d.text()))
		}
	case forwardProducerIDs:
		f.broker, f.epoch, f.count = d.Int32(), d.Int64(), int(d.Int32())
	default:
		return nil, fmt.Errorf("%w: kind %d", errForwarded, f.kind)
	}
	return f, d.end()
}

func (f *forwarded) readClient(d *forwardReader) {
	if n := d.Int32(); n != -1 {
		s := string(d.Span(int(n)))
		f.clientID = &s
	}
	f.principal, f.host = string(d.text()), string(d.text())
}

func appendCreated(b []byte, results []controller.TopicResult) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(results)))
	for i := range results {
		r := &results[i]
		b = appendText(b, r.Name)
		b = append(b, r.ID[:]...)
		b = binary.BigEndian.AppendUint16(b, uint16(errorCode(r.Err)))
		text := ""
		if r.Err != nil {
			text = r.Err.Error()
		}
		b = appendText(b, text)
	}
	return b
}

// decodeCreated decodes the answer to a creation. Errors are returned as the kerr error of their code.
func decodeCreated(b []byte) ([]controller.TopicResult, error) {
	d := readForwarded(b)
	n := d.count(4+16+2+4, maxForwardedTopics)
	results := make([]controller.TopicResult, 0, n)
	for range n {
		r := controller.TopicResult{Name: string(d.text()), ID: uuid.UUID(d.Uuid())}
		code, text := d.Int16(), string(d.text())
		if code != 0 {
			r.Err = fmt.Errorf("%w: %s", kerr.ErrorForCode(code), text)
		}
		results = append(results, r)
	}
	return results, d.end()
}

// forwardReader decodes messages between nodes. After the first missing or invalid field, all reads return zero values.
type forwardReader struct{ kbin.Reader }

func readForwarded(b []byte) *forwardReader { return &forwardReader{kbin.Reader{Src: b}} }

// text reads a string or byte string, which must not be null.
func (d *forwardReader) text() []byte { return d.Span(int(d.Int32())) }

// count reads an element count. It fails if the remaining bytes cannot hold that many elements of size bytes.
func (d *forwardReader) count(size, most int) int {
	n := int(d.Int32())
	if n < 0 || n > most || n*size > len(d.Src) {
		d.Span(-1) // invalidates the reader
		return 0
	}
	return n
}

// end returns an error if a field was missing or invalid, or if bytes are left.
func (d *forwardReader) end() error {
	if !d.Ok() || len(d.Src) > 0 {
		return errForwarded
	}
	return nil
}
