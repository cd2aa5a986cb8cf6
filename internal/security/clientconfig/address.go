package clientconfig

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// HostPort checks the address of a broker, and adds Kafka's default port if it has none.
func HostPort(a string) (string, error) {
	if a == "" {
		return "", errors.New("empty address")
	}
	if strings.Contains(a, "/") {
		return "", fmt.Errorf("%q is not a HOST:PORT address", a)
	}
	if host, port, err := net.SplitHostPort(a); err == nil {
		if host == "" {
			host = "localhost"
		}
		if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
			return "", fmt.Errorf("%q has no port from 1 to 65535", a)
		}
		return net.JoinHostPort(host, port), nil
	}
	if strings.Count(a, ":") > 1 && !strings.HasPrefix(a, "[") {
		return net.JoinHostPort(a, "9092"), nil
	}
	return net.JoinHostPort(strings.Trim(a, "[]"), "9092"), nil
}
