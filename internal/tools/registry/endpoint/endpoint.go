// Package endpoint says how to reach a schema registry, from flags and profiles. It links no decoder, so chronik-server may import it.
package endpoint

import (
	"cmp"
	"crypto/x509"
	"net/url"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const passwordVariable = "CHRONIK_REGISTRY_PASSWORD"

// Config says how to reach a registry.
type Config struct {
	URL            *url.URL // without a user
	User, Password string
	Authorities    *x509.CertPool // nil for those of the system
	Timeout        time.Duration  // for a schema with its references
}

// Options are the flags that name a registry.
type Options struct{ URL, User, CA string }

// Register adds the flags. purpose is what the command does with the registry.
func (o *Options) Register(stringVar func(p *string, name, value, usage string), purpose string) {
	stringVar(&o.URL, "registry", "", purpose+" the schema registry at this `URL`")
	stringVar(&o.User, "registry-user", "", "log in to the registry as the user `NAME`; the password comes from the profile or "+passwordVariable)
	stringVar(&o.CA, "registry-ca", "", "trust the certificate authorities in this `file` for the registry")
}

// Config combines the flags with the settings of a profile, whose login is only for its own registry. The result has no URL if neither names
// a registry. Errors never repeat the URL, which may contain a password.
func (o Options) Config(app *cli.App, settings map[string]string) (c Config, err error) {
	saved := func(name string) string { return settings["schema.registry."+name] }
	if o.URL = cmp.Or(o.URL, saved("url")); o.URL == "" {
		return c, nil
	}
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Contains(u.Path, "@") || strings.ContainsAny(o.URL, "?#") {
		return c, cli.Usagef("--registry must be one URL, such as http://localhost:8081, without a query")
	}
	c = Config{URL: u, User: o.User, Timeout: app.Timeout}
	if u.User != nil {
		if o.User != "" {
			return c, cli.Usagef("--registry-user cannot be combined with a user in the URL")
		}
		c.Password, _ = u.User.Password()
		c.User, u.User = u.User.Username(), nil
	} else if strings.TrimSuffix(o.URL, "/") == strings.TrimSuffix(saved("url"), "/") {
		if o.CA, c.User = cmp.Or(o.CA, saved("ca.location")), cmp.Or(o.User, saved("username")); c.User == saved("username") {
			c.Password = saved("password")
		}
		if path, ok := strings.CutPrefix(c.Password, "file:"); ok {
			text, err := textfile.Read(path)
			if err != nil {
				return c, cli.Usagef("read the password of the registry: %v", err)
			}
			c.Password = strings.TrimRight(string(text), "\r\n")
		}
	}
	switch c.Password = cmp.Or(c.Password, app.Getenv(passwordVariable)); {
	case c.User != "" && c.Password == "":
		return c, cli.Usagef("the user of the registry has no password: set %s", passwordVariable)
	case o.CA != "" && u.Scheme != "https":
		return c, cli.Usagef("--registry-ca needs a URL with https")
	case o.CA != "":
		var skipped certs.Skipped
		if c.Authorities, skipped, err = certs.ReadAuthorities(o.CA); err != nil {
			return c, cli.Usagef("--registry-ca: %v", err)
		} else if skipped != "" {
			app.Hintf("warning: %s; the rest is in use", string(skipped))
		}
	}
	return c, nil
}
