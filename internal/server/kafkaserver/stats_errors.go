package kafkaserver

import (
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// codePlaces bounds the error codes that are counted apart; Kafka's are all lower. Place 0 is for UNKNOWN_SERVER_ERROR and all others.
const codePlaces = 160

// errorCounts counts the error codes in responses, by the place of the API and of the code.
type errorCounts [apiPlaces][codePlaces]atomic.Int64

// RequestError is an error of an API, by its name in Kafka.
type RequestError struct {
	Key  int16
	Name string
}

// watchedErrors are reported before they first occur, so that an alert notices the first one.
var watchedErrors = map[kmsg.Key][]*kerr.Error{
	kmsg.Produce: {kerr.KafkaStorageError, kerr.UnknownServerError, kerr.CorruptMessage, kerr.TopicAuthorizationFailed, kerr.NotEnoughReplicas,
		kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut},
	kmsg.Fetch: {kerr.KafkaStorageError, kerr.UnknownServerError, kerr.CorruptMessage, kerr.TopicAuthorizationFailed},
}

// Errors returns how often responses had each error. An error of three partitions counts three times.
func (s *Server) Errors() map[RequestError]int64 {
	all := map[RequestError]int64{}
	for key, errs := range watchedErrors {
		for _, e := range errs {
			all[RequestError{int16(key), errorName(e.Code)}] = 0
		}
	}
	for place, a := range apis {
		for code := 0; a != nil && code < codePlaces; code++ {
			if n := s.stats.errors[place][code].Load(); n > 0 {
				all[RequestError{int16(a.key), errorName(int16(code))}] += n
			}
		}
	}
	return all
}

// errorName returns the name of the error at a place.
func errorName(code int16) string {
	switch e := kerr.TypedErrorForCode(code); e {
	case nil:
		return kerr.UnknownServerError.Message
	case kerr.NotLeaderForPartition: // the library has its former name
		return "NOT_LEADER_OR_FOLLOWER"
	default:
		return e.Message
	}
}

// count increments the counter for a nonzero error code of a supported API. It ignores UNSUPPORTED_VERSION for ApiVersions, which is part
// of version negotiation. The error also counts for the client of from, unless that is nil.
func (c *errorCounts) count(from *conn, key, code int16) {
	if code == 0 || key == int16(kmsg.ApiVersions) && code == kerr.UnsupportedVersion.Code {
		return
	}
	if from != nil {
		from.meter.Failed(code)
	}
	if code < 0 || code >= codePlaces {
		code = 0
	}
	c[apiPlace(key)][code].Add(1)
}

// countResponse counts all error codes in a response.
func (c *errorCounts) countResponse(from *conn, resp kmsg.Response) {
	v := reflect.Indirect(reflect.ValueOf(resp))
	c.countFields(from, resp.Key(), v, codeFieldsOf(v.Type()))
}

// countEncoded counts the error codes in the body of a response that another node has encoded.
func (c *errorCounts) countEncoded(from *conn, req kmsg.Request, body []byte) {
	if resp := req.ResponseKind(); resp.ReadFrom(body) == nil { // otherwise it is for the client to complain
		c.countResponse(from, resp)
	}
}

func (c *errorCounts) countFields(from *conn, key int16, v reflect.Value, fields []codeField) {
	for _, f := range fields {
		switch field := v.Field(f.index); field.Kind() {
		case reflect.Int16:
			c.count(from, key, int16(field.Int()))
		case reflect.Slice:
			for i := range field.Len() {
				c.countFields(from, key, field.Index(i), f.below)
			}
		default:
			c.countFields(from, key, field, f.below)
		}
	}
}

// codeField is a field of a struct that is an error code, or a struct or a list of structs that has some below.
type codeField struct {
	index int
	below []codeField
}

// codeFields caches findCodeFields for the type of each response.
var codeFields sync.Map

func codeFieldsOf(t reflect.Type) []codeField {
	fields, ok := codeFields.Load(t)
	if !ok {
		fields, _ = codeFields.LoadOrStore(t, findCodeFields(t))
	}
	return fields.([]codeField)
}

func findCodeFields(t reflect.Type) (fields []codeField) {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() {
			continue
		}
		if below := findCodeFields(f.Type); below != nil || f.Type.Kind() == reflect.Int16 && strings.HasSuffix(f.Name, "ErrorCode") {
			fields = append(fields, codeField{i, below})
		}
	}
	return fields
}
