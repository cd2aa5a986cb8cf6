package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/shellword"
)

// Kind classifies an error.
type Kind string

// The kinds of errors.
const (
	Unreachable Kind = "unreachable" // no connection, or no answer in time
	TLS         Kind = "tls"
	Login       Kind = "login"       // the login file is missing or broken, or the source refuses the login
	Denied      Kind = "denied"      // the login lacks Error.Right
	Differs     Kind = "differs"     // the address belongs to another cluster
	Unsupported Kind = "unsupported" // the broker lacks the request, or the version that is needed
	TooLarge    Kind = "too-large"   // the response exceeds MaxResponseBytes
	Moved       Kind = "moved"       // the leader, its epoch or the coordinator has changed, or there is none: look it up again
	// Missing says that a broker does not know a topic or partition. It may merely lag, so this proves no deletion (X8).
	Missing    Kind = "missing"
	Recreated  Kind = "recreated"    // the topic has another id than the Ref
	OutOfRange Kind = "out-of-range" // OFFSET_OUT_OF_RANGE
	Unstable   Kind = "unstable"     // an open transaction has committed an offset
	Failed     Kind = "failed"       // anything else
)

// Error is a failure to read the source. Its text says what to check.
type Error struct {
	Kind Kind
	Text string
	// Right is the missing right if Kind is Denied, without the name of the resource: "Read on topic".
	Right string
}

func (e *Error) Error() string { return e.Text }

// KindOf returns the kind of an error: "" for nil, and Failed for an error of another package.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	if err != nil {
		return Failed
	}
	return ""
}

// maxText bounds the text of an error in bytes.
const maxText = 1000

// Printable returns text from a source as one line of bounded length, without control characters.
func Printable(text string) string {
	if len(text) > maxText {
		text = text[:maxText] + "..."
	}
	return strings.Map(func(r rune) rune { // Map also replaces bytes that are not UTF-8
		if shellword.Control(r) {
			return '·'
		}
		return r
	}, text)
}

func errorf(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: Printable(fmt.Sprintf(format, args...))}
}

// need is what a request asks of a resource, for its errors.
type need struct{ operation, resource, name string }

var describeCluster = need{operation: "Describe", resource: "the cluster"}

func (n need) String() string { return strings.TrimSpace(n.resource + " " + n.name) }

// errorFor returns the error for a code in a response, or nil.
func (n need) errorFor(code int16) error {
	if code == 0 {
		return nil
	}
	known := kerr.TypedErrorForCode(code)
	switch known {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		e := errorf(Denied, "the source denies access: allow the mirror's login %s on %s", n.operation, n)
		e.Right = n.operation + " on " + n.resource
		return e
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.InconsistentTopicID:
		return errorf(Missing, "the source does not know %s (%s)", n, known.Message)
	case kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.ReplicaNotAvailable, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch,
		kerr.OffsetNotAvailable, kerr.KafkaStorageError, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		return errorf(Moved, "the source has no broker ready for %s (%s): check its health if this lasts", n, known.Message)
	case kerr.OffsetOutOfRange:
		return errorf(OutOfRange, "the offset is outside the source's log of %s", n)
	case kerr.UnstableOffsetCommit:
		return errorf(Unstable, "an open transaction on the source has committed an offset of %s", n)
	case kerr.UnsupportedVersion:
		return errorf(Unsupported, "the source does not support this request for %s", n)
	}
	return errorf(Failed, "the source answered error %d (%s) for %s: see its log", code, known.Message, n)
}

func unanswered(n need) error { return errorf(Failed, "the source's answer leaves out %s", n) }

// explain classifies the error of a request to an address. It never repeats what a broker says about a login, which may quote it.
func (l *login) explain(address, request string, err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if errors.Is(err, context.Canceled) {
		return context.Canceled
	}
	kind, cause := l.classify(request, err)
	return errorf(kind, "source broker %s: %s", address, l.redact(cause))
}

// withheld are the requests that hosted services may leave out, whatever their release of Kafka.
var withheld = []string{"DescribeACLs", "DescribeLogDirs", "DescribeUserSCRAMCredentials"}

func (l *login) classify(request string, err error) (Kind, string) {
	certificate := "set ssl.keystore.location"
	if l.tls != nil && len(l.tls.Certificates) > 0 {
		certificate = "the login has one, so check that it has not expired, and that the source trusts its authority"
	}
	if cause := clientlogin.TLSCause(err, certificate, "set security.protocol to SSL or SASL_SSL"); cause != "" {
		return TLS, cause + " (check " + l.origin + ")"
	}
	_, firstRead := errors.AsType[*kgo.ErrFirstReadEOF](err)
	dns, isDNS := errors.AsType[*net.DNSError](err)
	op, isOp := errors.AsType[*net.OpError](err)
	text := err.Error() // the client library exports none of the errors that are recognized by their text
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed) && l.iam:
		return Login, "it refused the login: check that this node's AWS identity is allowed kafka-cluster:Connect, and " + l.origin
	case strings.Contains(text, "unexpected data in oauth response"):
		return Login, "it refused the token: check the client id, the scope and the extensions in " + l.origin
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return Login, "it refused the login: check the user and the password or token in " + l.origin
	case errors.Is(err, kerr.IllegalSaslState):
		return Login, "it takes no login on this port: check security.protocol in " + l.origin
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return Login, "it does not offer this sasl.mechanism on this port: check " + l.origin
	case strings.Contains(text, "broker is too old") && slices.Contains(withheld, request):
		return Unsupported, "it does not offer the request " + request
	case strings.Contains(text, "broker is too old"), strings.Contains(text, "below the user defined min"):
		return Unsupported, "it lacks the needed version of the request " + request + ": a source must be Kafka 3.0 or later, or Chronik"
	case strings.Contains(text, "'HTTP' in ascii"):
		return Unreachable, "it answers with HTTP: check the port"
	case strings.Contains(text, "invalid large response size") && request == "Fetch":
		return TooLarge, fmt.Sprintf("a response is larger than %d MiB", MaxResponseBytes>>20)
	case strings.Contains(text, "response size"):
		return Unreachable, "its answer is not Kafka's protocol, or is too large: check the port"
	case isDNS:
		return Unreachable, "cannot resolve the name (" + dns.Err + "): check the address, and the source's advertised.listeners"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return Unreachable, "no answer in time: check that it runs, and that no firewall drops the connection"
	case isOp && op.Op == "dial":
		return Unreachable, "cannot connect (" + op.Err.Error() + "): check that it runs, the address, and the source's advertised.listeners"
	case firstRead, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, platform.ErrReset):
		return Unreachable, "it closed the connection: it is stopping, or expects another security.protocol (check " + l.origin + ")"
	case isOp, errors.Is(err, kgo.ErrClientClosed), kgo.IsRetryableBrokerErr(err):
		return Unreachable, "the connection was lost (" + text + ")"
	}
	return Failed, request + " failed: " + text
}
