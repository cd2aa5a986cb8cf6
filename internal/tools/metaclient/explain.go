package metaclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// ErrNoMetadataLog is returned when the cluster has no topic __chronik_metadata that this client may read.
var ErrNoMetadataLog = errors.New("the cluster has no " + MetadataTopic + " topic: not a Chronik cluster, or this user may not read it")

// Explain adds an exit code, a readable cause and a next step to an error of a request to the cluster. what is the failed action as verb
// and noun, such as "create topic orders".
func Explain(what string, err error) error {
	if err == nil {
		return nil
	}
	var done *cli.Error
	if errors.As(err, &done) {
		return err
	}
	e := &cli.Error{Code: Code(err), What: what, Err: err}
	var ke *kerr.Error
	var said *brokerError
	switch {
	case loginCause(err) != "":
		e.Code, e.Err = cli.ExitDenied, errors.New(loginCause(err))
	case errors.As(err, &said):
		e.Err = said
	case errors.As(err, &ke):
		e.Err = KafkaError(ke)
	case tlsCause(err) != "":
		e.Code, e.Err = cli.ExitUnreachable, errors.New(tlsCause(err))
	case errors.Is(err, context.Canceled):
		e.Code = cli.ExitInterrupted
	case e.Code == cli.ExitUnreachable:
		e.Err = fmt.Errorf("the cluster did not answer in time or closed the connection (%w)", rootCause(err))
		e.Next = "chronikctl status   (or a longer --timeout)"
		if errors.Is(err, io.EOF) || errors.Is(err, platform.ErrReset) {
			e.Err = errors.New("the node closed the connection: it requires a user (-X sasl.username=NAME), is not ready yet, has too many connections, or this is not its Kafka port")
			e.Next = "see its log for the reason, or try another node with -b HOST:PORT"
		}
	}
	return e
}

// brokerError is one of Kafka's errors with the broker's message, which says more than the general description.
type brokerError struct {
	code    error
	message string
}

func (e *brokerError) Error() string { return Cause(e.code) + " (" + cli.Printable(e.message) + ")" }
func (e *brokerError) Unwrap() error { return e.code }

// errorWithMessage returns the error of a response, or nil.
func errorWithMessage(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || deref(message) == "" {
		return err
	}
	return &brokerError{err, strings.TrimSuffix(*message, ".")}
}

// refusedToken begins the broker's message about a token, which says what is wrong with it.
const refusedToken = "the token was not accepted"

// loginCause describes a SASL error for users; "" for other errors.
func loginCause(err error) string {
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		if _, why, ok := strings.Cut(err.Error(), refusedToken); ok {
			why, _, _ = strings.Cut(why, ": "+kerr.SaslAuthenticationFailed.Message)
			return refusedToken + why
		}
		return "the broker refused the user name or the password"
	case errors.Is(err, kerr.IllegalSaslState):
		return "the broker does not authenticate users on this port: leave out sasl.username"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "the broker does not support this sasl.mechanism on this port; PLAIN may need TLS"
	case strings.Contains(err.Error(), "user and pass must be non-empty"): // the client library's text
		return "the password is missing: -X sasl.password=file:PATH, or " + PasswordVariable
	}
	return ""
}

// Code returns the exit code for an error of a request to the cluster. A temporary error counts as a timeout, because a tool only fails
// with it after retries.
func Code(err error) int {
	var netErr net.Error
	var done *cli.Error
	switch {
	case err == nil:
		return cli.ExitOK
	case errors.As(err, &done):
		return done.Code
	case isDenied(err):
		return cli.ExitDenied
	case errors.Is(err, context.Canceled):
		return cli.ExitInterrupted
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &netErr), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		errors.Is(err, kgo.ErrRecordTimeout), errors.Is(err, kgo.ErrClientClosed), kgo.IsRetryableBrokerErr(err), Temporary(err):
		return cli.ExitUnreachable
	}
	return cli.ExitFailed
}

func isDenied(err error) bool {
	for _, d := range []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed, kerr.SaslAuthenticationFailed} {
		if errors.Is(err, d) {
			return true
		}
	}
	return false
}

// KafkaError formats a Kafka error as "NAME (description)".
func KafkaError(ke *kerr.Error) error {
	d := strings.TrimSuffix(ke.Description, ".")
	return fmt.Errorf("%s (%s)", ke.Message, d)
}

// Cause returns a short description of an error: Kafka's name for it if it has one.
func Cause(err error) string {
	var ke *kerr.Error
	if errors.As(err, &ke) {
		return ke.Message
	}
	return rootCause(err).Error()
}

func rootCause(err error) error {
	for {
		next := errors.Unwrap(err)
		if next == nil {
			return err
		}
		err = next
	}
}
