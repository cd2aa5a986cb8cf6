package metaclient

import (
	"context"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"strings"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/clientconfig"
	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// DefaultBootstrap is the address of a node with the default config.
const DefaultBootstrap = "localhost:9092"

// Target identifies a cluster and contains the settings for connecting to it.
type Target struct {
	Bootstrap []string
	Settings  map[string]string
	// Source describes where the address was configured, for error messages.
	Source string
	// Connection is for the commands that the tool suggests.
	Connection cli.Connection `json:"-"`
	// Dial replaces the network if it is not nil, so that tests can run on a virtual clock. It cannot be combined with TLS.
	Dial func(ctx context.Context, network, address string) (net.Conn, error) `json:"-"`
}

// ResolveTarget returns the target. The order of precedence is --socket, -b, --config, --command-config, --profile or CHRONIK_PROFILE,
// CHRONIK_BOOTSTRAP, the current profile, localhost:9092. The settings of the current profile apply only to its own addresses; those of a
// named profile always apply. --command-config overrides them, and the other flags override that.
func ResolveTarget(app *cli.App) (Target, error) {
	file, err := readCommandConfig(app)
	t := Target{Settings: map[string]string{}, Connection: app.Connection()}
	if err != nil {
		return t, err
	}
	if err := t.locate(app, file.bootstrap); err != nil {
		return t, err
	}
	file.apply(t.Settings)
	if err := t.applyFlags(app); err != nil {
		return t, err
	}
	if p := app.Getenv(PasswordVariable); p != "" && t.Settings["sasl.username"] != "" && t.Settings["sasl.password"] == "" {
		t.Settings["sasl.password"] = p
	}
	warnOfSkipped(app, t.Settings)
	return t, checkSettings(t.Settings)
}

// locate sets the addresses, and the settings of a profile or a node's config file. inFile are the addresses of --command-config.
func (t *Target) locate(app *cli.App, inFile []string) error {
	profiles, err := LoadProfiles(app)
	if err != nil {
		return err
	}
	p, name, err := chosenProfile(app, profiles)
	if err != nil {
		return err
	}
	explicit := app.Profile != "" || app.Getenv("CHRONIK_PROFILE") != ""
	env := app.Getenv("CHRONIK_BOOTSTRAP")
	if explicit || len(app.Bootstrap) == 0 && app.Socket == "" && app.Config == "" && len(inFile) == 0 && env == "" {
		maps.Copy(t.Settings, p.Settings) // a password is only for the cluster of its profile
	}
	switch {
	case app.Socket != "":
		t.Bootstrap, t.Source = []string{socketPrefix + app.Socket}, "--socket"
	case len(app.Bootstrap) > 0:
		t.Bootstrap, t.Source = app.Bootstrap, "--bootstrap"
	case app.Config != "":
		addr, err := nodeAddress(app, t.Settings)
		if err != nil {
			return err
		}
		t.Bootstrap, t.Source = []string{addr}, app.Config
	case len(inFile) > 0:
		t.Bootstrap, t.Source = inFile, "bootstrap.servers in "+app.CommandConfig
	case explicit && len(p.Bootstrap) > 0:
		t.Bootstrap, t.Source = p.Bootstrap, "profile "+name
	case env != "":
		t.Bootstrap, t.Source = strings.Split(env, ","), "CHRONIK_BOOTSTRAP"
	case len(p.Bootstrap) > 0:
		t.Bootstrap, t.Source = p.Bootstrap, "profile "+name
	default:
		if profiles.empty {
			warnOfEmpty(app, profiles.Path)
		}
		t.Bootstrap, t.Source = []string{DefaultBootstrap}, "the default"
	}
	for i, a := range t.Bootstrap {
		if t.Bootstrap[i], err = hostPort(a); err != nil {
			return cli.Usagef("%s: %v", t.Source, err)
		}
	}
	return nil
}

// applyFlags changes the settings as --ca, --cert, --user and -X say.
func (t *Target) applyFlags(app *cli.App) error {
	if stated := t.Settings["security.protocol"]; stated != "" {
		t.Settings["security.protocol"] = protocolWithFlags(app, stated)
	}
	if app.CA != "" {
		clientlogin.Override(t.Settings, "ssl.ca.location", absolute(app.CA))
	}
	if app.Cert != "" {
		clientlogin.Override(t.Settings, "ssl.certificate.location", absolute(app.Cert))
		clientlogin.Override(t.Settings, "ssl.key.location", strings.TrimSuffix(absolute(app.Cert), filepath.Ext(app.Cert))+".key")
	}
	if app.User != "" {
		if t.Settings["sasl.username"] != app.User {
			delete(t.Settings, "sasl.password") // of another user
		}
		t.Settings["sasl.username"] = app.User
	}
	for _, kv := range app.Settings {
		if u, ok := strings.CutPrefix(kv, registryURL+"="); ok && u != t.Settings[registryURL] { // a login is only for its own registry
			maps.DeleteFunc(t.Settings, func(name, _ string) bool { return strings.HasPrefix(name, "schema.registry.") })
		}
	}
	for _, kv := range app.Settings {
		k, v, ok := strings.Cut(kv, "=")
		if !ok {
			return cli.Usagef("-X %s: must be key=value", kv)
		}
		if path, ok := strings.CutPrefix(v, "file:"); ok {
			v = "file:" + absolute(path)
		} else if k == "schema.registry.ca.location" && v != "" {
			v = absolute(v)
		}
		clientlogin.Override(t.Settings, strings.TrimSpace(k), v)
	}
	return nil
}

// lacksPassword reports whether a user logs in with a password that is not known.
func (t *Target) lacksPassword() bool {
	return t.Settings["sasl.username"] != "" && t.Settings["sasl.password"] == "" && clientlogin.UsesPassword(t.Settings["sasl.mechanism"]) &&
		!strings.HasPrefix(t.Bootstrap[0], socketPrefix)
}

// absolute makes a path independent of the working directory, because profiles keep it.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

// socketPrefix begins the address of a node's admin socket, which is a path.
const socketPrefix = "unix:"

// NetworkAddress checks the address of a broker that is reached over the network, and adds Kafka's default port if it has none.
func NetworkAddress(a string) (string, error) {
	if strings.HasPrefix(strings.TrimSpace(a), socketPrefix) {
		return "", fmt.Errorf("%q is not a HOST:PORT address", a)
	}
	return hostPort(a)
}

// hostPort adds Kafka's default port if the address has none.
func hostPort(a string) (string, error) {
	a = strings.TrimSpace(a)
	if path, ok := strings.CutPrefix(a, socketPrefix); ok {
		return socketPrefix + absolute(path), nil
	}
	return clientconfig.HostPort(a)
}

// nodeAddress returns the Kafka address in a node's config file: the advertised one, else the bound one, else the default. If the node has
// a certificate, it adds the settings to connect with it.
func nodeAddress(app *cli.App, settings map[string]string) (string, error) {
	path := app.Config
	var node struct {
		Advertise, Bind struct {
			Kafka string `toml:"kafka"`
		}
		TLS struct {
			CA      string `toml:"ca"`
			Cert    string `toml:"cert"`
			Key     string `toml:"key"`
			Clients struct {
				CA   string `toml:"ca"`
				Cert string `toml:"cert"`
			} `toml:"clients"`
		} `toml:"tls"`
	}
	_, empty, err := readTOML(path, &node)
	if err != nil {
		return "", cli.Usagef("read the node's config: %v", err)
	}
	if empty {
		warnOfEmpty(app, path)
	}
	files := &node.TLS
	for _, file := range []*string{&files.CA, &files.Cert, &files.Key, &files.Clients.CA, &files.Clients.Cert} {
		if *file != "" && !filepath.IsAbs(*file) {
			*file = absolute(filepath.Join(filepath.Dir(path), *file))
		}
	}
	if files.Clients.Cert != "" {
		files.CA = certs.AuthoritiesFor(files.Clients.Cert, files.CA, files.Clients.CA)
	}
	for name, file := range map[string]string{"ssl.ca.location": files.CA, "ssl.certificate.location": files.Cert, "ssl.key.location": files.Key} {
		if file != "" {
			clientlogin.Override(settings, name, file)
		}
	}
	for _, a := range []string{node.Advertise.Kafka, node.Bind.Kafka} {
		host, port, err := net.SplitHostPort(a)
		switch {
		case a == "":
		case err != nil:
			return "", cli.Usagef("%s: kafka address %q: %v", path, a, err)
		case port == "0":
			return "", cli.Usagef("%s: kafka port 0 is chosen when the node starts", path).WithNext("-b HOST:PORT, as the node printed it")
		case host == "" || host == "0.0.0.0" || host == "::":
			return net.JoinHostPort("localhost", port), nil
		default:
			return a, nil
		}
	}
	return DefaultBootstrap, nil
}
