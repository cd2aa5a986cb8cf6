package metaclient

import (
	"maps"
	"strings"

	"github.com/chronik-io/chronik/internal/security/clientconfig"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// commandConfig is what the file of --command-config contributes to a target.
type commandConfig struct {
	bootstrap []string
	settings  map[string]string
	empty     bool // the file has no settings
}

// readCommandConfig returns nothing if there is no such file.
func readCommandConfig(app *cli.App) (commandConfig, error) {
	if app.CommandConfig == "" {
		return commandConfig{}, nil
	}
	if app.Socket != "" {
		return commandConfig{}, cli.Usagef("--socket needs no login, and cannot be combined with --command-config")
	}
	text, err := app.CommandConfigText()
	if err != nil {
		return commandConfig{}, cli.Usagef("--command-config: %v", err)
	}
	c, err := parseCommandConfig(app, text)
	if err != nil {
		return c, cli.Usagef("%s: %v", app.CommandConfig, err)
	}
	app.AddressInFile = len(c.bootstrap) > 0
	return c, nil
}

func parseCommandConfig(app *cli.App, text []byte) (c commandConfig, err error) {
	f, err := clientconfig.Parse(text)
	if err != nil {
		return c, err
	}
	protocol, err := f.Protocol()
	if err != nil {
		return c, err
	}
	if c.settings, err = f.Settings(protocolWithFlags(app, protocol)); err != nil {
		return c, err
	}
	for name, value := range c.settings {
		if strings.HasSuffix(name, ".location") {
			c.settings[name] = absolute(value)
		}
	}
	if ignored := f.Ignored(); len(ignored) > 0 {
		app.Verbosef("%s: ignored: %s", app.CommandConfig, strings.Join(ignored, ", "))
	}
	c.empty = f.Empty()
	if c.empty {
		warnOfEmpty(app, app.CommandConfig)
	}
	if f.ReadsCommitted() {
		app.Hintf("warning: isolation.level in %s is ignored; consume has --read-committed", app.CommandConfig)
	}
	c.bootstrap, err = f.Bootstrap()
	return c, err
}

// apply adds the file's settings. A file with a protocol replaces all other security settings: a mixture might send a password to
// another cluster, or trust what the file does not.
func (c commandConfig) apply(settings map[string]string) {
	if c.settings["security.protocol"] != "" {
		maps.DeleteFunc(settings, func(name, _ string) bool { return clientconfig.Layer(name) != "" })
	}
	maps.Copy(settings, c.settings)
}

// protocolWithFlags returns the protocol that a file or profile states, as the flags change it: --ca and --cert add TLS, --user adds
// a login, and -X security.protocol replaces it.
func protocolWithFlags(app *cli.App, stated string) string {
	if stated == "" {
		return ""
	}
	protocol := strings.ToLower(stated)
	if app.CA != "" || app.Cert != "" {
		protocol = strings.Replace(protocol, "plaintext", "ssl", 1)
	}
	if app.User != "" && !strings.HasPrefix(protocol, "sasl_") {
		protocol = "sasl_" + protocol
	}
	for _, setting := range app.Settings {
		if name, value, _ := strings.Cut(setting, "="); strings.TrimSpace(name) == "security.protocol" && value != "" {
			protocol = strings.ToLower(value)
		}
	}
	return protocol
}
