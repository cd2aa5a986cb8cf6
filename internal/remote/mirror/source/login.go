package source

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/clientconfig"
	"github.com/chronik-io/chronik/internal/security/clientlogin"
)

// login is where and how to connect. It is immutable.
type login struct {
	origin     string // where the operator changes it
	fromFile   bool
	iam        bool
	bootstrap  []string
	tls        *tls.Config
	mechanisms []sasl.Mechanism
	user       string
	identity   string
	secrets    []string
}

// newLogin takes settings with the names of -X.
func newLogin(origin string, bootstrap []string, settings map[string]string) (l *login, err error) {
	l = &login{origin: origin}
	if l.bootstrap, err = addresses(bootstrap); err != nil {
		return nil, err
	}
	for _, name := range secretSettings {
		if settings[name] != "" {
			l.secrets = append(l.secrets, settings[name])
		}
	}
	if l.tls, err = clientlogin.TLS(settings); err != nil {
		return nil, err
	}
	l.mechanisms, err = clientlogin.Mechanisms(settings, func(f clientlogin.TokenFailure) error {
		return errorf(Login, "cannot %s (check %s)", l.redact(f.What+": "+f.Cause.Error()), origin)
	})
	if err != nil {
		return nil, err
	}
	if len(l.mechanisms) > 0 && clientlogin.UsesPassword(l.mechanisms[0].Name()) && settings["sasl.password"] == "" {
		return nil, errors.New("the password is missing")
	}
	l.identity = strings.ToUpper(clientlogin.Protocol(settings))
	if l.iam = len(l.mechanisms) > 0 && l.mechanisms[0].Name() == clientlogin.IAM; l.iam {
		// There is no user that an ACL could name.
		l.identity += " with IAM as " + Printable(cmp.Or(settings["sasl.aws.role.arn"], settings["sasl.aws.profile"], "the node's AWS identity"))
	} else if len(l.mechanisms) > 0 {
		l.user = Printable(cmp.Or(settings["sasl.username"], settings["sasl.oauthbearer.client.id"]))
	} else if l.tls != nil && len(l.tls.Certificates) > 0 && l.tls.Certificates[0].Leaf != nil {
		l.user = Printable(l.tls.Certificates[0].Leaf.Subject.String())
	}
	if l.user != "" {
		l.identity += " as " + l.user
	}
	return l, nil
}

var secretSettings = []string{"sasl.password", "sasl.oauthbearer.client.secret", "ssl.key.password", "ssl.key.pem", "ssl.keystore.password",
	"sasl.aws.role.secret.access.key", "sasl.aws.role.session.token"}

// redact removes the secrets from a text that others wrote. Very short ones stay, because the holes in ordinary words would give them away.
func (l *login) redact(text string) string {
	for _, secret := range l.secrets {
		if len(secret) >= 6 {
			text = strings.ReplaceAll(text, secret, "[hidden]")
		}
	}
	return text
}

// addresses returns distinct HOST:PORT addresses, at least one.
func addresses(list []string) ([]string, error) {
	if len(list) == 0 || len(list) > metadata.MaxMirrorAddresses {
		return nil, fmt.Errorf("a source needs 1 to %d addresses", metadata.MaxMirrorAddresses)
	}
	var all []string
	for _, a := range list {
		a, err := clientconfig.HostPort(strings.TrimSpace(a))
		if err != nil || len(a) > 300 || strings.ContainsFunc(a, func(r rune) bool { return r <= ' ' || r > '~' || r == '@' || r == ',' }) {
			// It is not quoted: it may be USER:PASSWORD@HOST, or the next line of a file.
			return nil, errors.New("an address of the source is not HOST:PORT with a port from 1 to 65535")
		}
		if a = strings.ToLower(a); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all, nil
}
