package kafkaserver

import (
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/twmb/franz-go/pkg/kerr"
)

// errorMapping maps a domain error to the Kafka error sent to clients.
type errorMapping struct {
	err  error
	code *kerr.Error
}

// errorTable is filled by init functions, one call per domain package, and not modified afterwards. The first match is used, so the order
// matters only for errors that wrap one another.
var errorTable []errorMapping

// mapErrors adds the errors of one domain package. It is called from init functions.
func mapErrors(m ...errorMapping) { errorTable = append(errorTable, m...) }

// errorCode returns the Kafka error code for err. It is the only conversion between the two. Nil is 0; an unmapped error is
// UNKNOWN_SERVER_ERROR, never success.
func errorCode(err error) int16 {
	code, _ := findError(err)
	return code
}

// errorKnown reports whether err is mapped to an error code. Unmapped errors should be logged.
func errorKnown(err error) bool {
	_, known := findError(err)
	return known
}

func findError(err error) (code int16, known bool) {
	if err == nil {
		return 0, true
	}
	var ke *kerr.Error
	if errors.As(err, &ke) {
		return ke.Code, true
	}
	for i := range errorTable {
		if errors.Is(err, errorTable[i].err) {
			return errorTable[i].code.Code, true
		}
	}
	return kerr.UnknownServerError.Code, false
}

// errorText returns the error message for responses that have a field for it; nil for success.
func errorText(err error) *string {
	if err == nil {
		return nil
	}
	s := printable(err.Error())
	if errors.Is(err, metalog.ErrUnknownOutcome) {
		s = "The controller stopped or was replaced before it answered. The change may have been made: the metadata log shows it if so."
	}
	return &s
}

// printable replaces control characters, which client-supplied names may contain, in text for logs and responses.
func printable(s string) string {
	clean := true
	for i := range len(s) {
		if s[i] < 0x20 || s[i] == 0x7f {
			clean = false
			break
		}
	}
	if clean {
		return s
	}
	b := make([]byte, 0, len(s))
	for i := range len(s) {
		if s[i] < 0x20 || s[i] == 0x7f {
			b = append(b, '?')
			continue
		}
		b = append(b, s[i])
	}
	return string(b)
}
