package consumer

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
)

// Limits of a request.
const (
	maxName      = codec.MaxKeyString
	maxRegex     = 8192
	maxTopics    = 100_000
	maxProtocols = 64
)

// Validate checks a heartbeat as Kafka does before it looks for the group. The host calls it before it creates or converts one.
func (r *HeartbeatRequest) Validate(group string, assignors []string) error {
	problem := r.nameProblem(group)
	if problem == "" {
		problem = r.epochProblem()
	}
	if problem != "" {
		return fmt.Errorf("%w: %s", ErrInvalidRequest, problem)
	}
	if r.Assignor != nil && !slices.Contains(assignors, *r.Assignor) {
		return fmt.Errorf("%w %.100q: use one of %s", ErrUnsupportedAssignor, *r.Assignor, strings.Join(assignors, ", "))
	}
	if r.Regex != nil {
		return checkRegex(*r.Regex)
	}
	return nil
}

func (r *HeartbeatRequest) nameProblem(group string) string {
	switch {
	case blank(r.MemberID) && !(r.AssignID && r.Epoch == JoinEpoch && r.MemberID == ""):
		return "the member id is empty"
	case blank(group):
		return "the group id is empty"
	case r.InstanceID != nil && blank(*r.InstanceID):
		return "the instance id is empty"
	case r.Rack != nil && blank(*r.Rack):
		return "the rack is empty"
	case tooLong(group) || tooLong(r.MemberID) || tooLong(orElse(r.InstanceID, "")) || tooLong(orElse(r.Rack, "")) ||
		slices.ContainsFunc(r.Topics, tooLong):
		return fmt.Sprintf("a name is longer than %d bytes", maxName)
	case len(r.Topics) > maxTopics:
		return fmt.Sprintf("the subscription has more than %d topics", maxTopics)
	}
	return ""
}

func (r *HeartbeatRequest) epochProblem() string {
	switch {
	case r.Epoch < StaticLeaveEpoch:
		return fmt.Sprintf("member epoch %d is invalid", r.Epoch)
	case r.Epoch == StaticLeaveEpoch && r.InstanceID == nil:
		return "member epoch -2 needs an instance id"
	case r.Epoch != JoinEpoch:
		return ""
	case r.RebalanceTimeoutMs == -1:
		return "the first heartbeat needs a rebalance timeout"
	case r.Owned == nil || len(r.Owned) > 0:
		return "the first heartbeat needs an empty list of owned partitions"
	case r.Topics == nil && r.Regex == nil:
		return "the first heartbeat needs topic names or a regular expression"
	}
	return ""
}

func blank(s string) bool   { return strings.TrimSpace(s) == "" }
func tooLong(s string) bool { return len(s) > maxName }

func orElse(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}

func checkRegex(regex string) error {
	if len(regex) > maxRegex {
		return fmt.Errorf("%w: it is longer than %d bytes", ErrInvalidRegex, maxRegex)
	}
	if _, err := syntax.Parse(regex, syntax.Perl); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidRegex, err)
	}
	return nil
}

// Compile returns a function that reports whether a subscription's regular expression matches the whole name of a topic.
func Compile(regex string) (func(topic string) bool, error) {
	if err := checkRegex(regex); err != nil {
		return nil, err
	}
	re, err := regexp.Compile(regex)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidRegex, err)
	}
	re.Longest() // anchors around the text would be swallowed by an open \Q
	return func(topic string) bool {
		at := re.FindStringIndex(topic)
		return at != nil && at[0] == 0 && at[1] == len(topic)
	}, nil
}
