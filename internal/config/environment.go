package config

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// emptyVariable stands for the empty value of a setting of Kafka's, because an empty variable counts as not set.
const emptyVariable = "[]"

var (
	serviceName = regexp.MustCompile(`._(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$`)
	serviceURL  = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

// IsServiceVariable reports whether a variable is one of those that Kubernetes sets in every pod for each Service of the namespace.
// NAME_PORT is one only if its value is a URL: with a number, a user has set it and expects an effect.
func IsServiceVariable(name, value string) bool {
	return serviceName.MatchString(name) || strings.HasSuffix(name, "_PORT") && serviceURL.MatchString(value)
}

var (
	idFromHost  = regexp.MustCompile(`^hostname(?:\+(\d+))?$`)
	hostOrdinal = regexp.MustCompile(`^[^.]*?(\d+)(\.|$)`)
)

// resolveNodeID returns the id that "hostname" or "hostname+N" stands for: the number at the end of the first label of the host name, plus N.
// Other values are returned as they are.
func resolveNodeID(value any, hostname func() (string, error)) (any, error) {
	text, _ := value.(string)
	rule := idFromHost.FindStringSubmatch(strings.TrimSpace(text))
	if rule == nil {
		return value, nil
	}
	host, err := hostname()
	if err != nil {
		return nil, fmt.Errorf("read the host name: %w", err)
	}
	found := hostOrdinal.FindStringSubmatch(host)
	if found == nil {
		return nil, fmt.Errorf("%w: the host name %q does not end in a number, as chronik-0 does; set the id itself", ErrInvalidValue, host)
	}
	ordinal, errOrdinal := strconv.ParseInt(found[1], 10, 32)
	offset, errOffset := strconv.ParseInt("0"+rule[1], 10, 32)
	if errOrdinal != nil || errOffset != nil || ordinal+offset > math.MaxInt32 {
		return nil, fmt.Errorf("%w: %s is above %d for the host name %q", ErrInvalidValue, rule[0], math.MaxInt32, host)
	}
	return int(ordinal + offset), nil
}
