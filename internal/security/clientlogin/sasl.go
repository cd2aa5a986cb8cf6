package clientlogin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/textfile"
)

// SettingError is an error whose text begins with the name of a setting, so that a caller can say where that is set.
type SettingError struct{ error }

func settingErrorf(format string, args ...any) error {
	return SettingError{fmt.Errorf(format, args...)}
}

// Mechanisms returns how to authenticate, in the order of preference, or nil if the protocol has no login. explain makes the error of a
// login for which no token or AWS credentials could be obtained.
func Mechanisms(s map[string]string, explain func(TokenFailure) error) ([]sasl.Mechanism, error) {
	if !strings.HasPrefix(Protocol(s), "sasl") {
		return nil, nil
	}
	m := strings.ToUpper(s["sasl.mechanism"])
	switch m {
	case "OAUTHBEARER":
		return tokens(s, explain)
	case IAM:
		return newIAM(s, explain)
	}
	user := s["sasl.username"]
	pass, err := secret(s["sasl.password"])
	if err != nil {
		return nil, fmt.Errorf("read the password: %w", err)
	}
	if user == "" {
		return nil, settingErrorf("sasl.username is missing")
	}
	all := []sasl.Mechanism{scram.Auth{User: user, Pass: pass}.AsSha512Mechanism(), scram.Auth{User: user, Pass: pass}.AsSha256Mechanism(),
		plain.Auth{User: user, Pass: pass}.AsMechanism()}
	if m == "" && !strings.HasSuffix(Protocol(s), "ssl") {
		return all[:2], nil // a forged broker would ask for the password itself
	}
	if m != "" {
		all = slices.DeleteFunc(all, func(o sasl.Mechanism) bool { return o.Name() != m })
	}
	if len(all) == 0 {
		return nil, settingErrorf("sasl.mechanism=%s: must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM", m)
	}
	return all, nil
}

// UsesPassword reports whether a mechanism logs in with sasl.username and sasl.password. The others ask a provider.
func UsesPassword(mechanism string) bool {
	return !strings.EqualFold(mechanism, "OAUTHBEARER") && !strings.EqualFold(mechanism, IAM)
}

// secret returns a secret that is given literally or as file:PATH.
func secret(v string) (string, error) {
	path, ok := strings.CutPrefix(v, "file:")
	if !ok {
		return v, nil
	}
	b, err := textfile.Read(path)
	return strings.TrimRight(string(b), "\r\n"), err
}
