package metaclient

import (
	"context"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// OtherTarget returns a second cluster for a command. It has nothing of the flags, profiles and variables that reach the first one. file is
// a Kafka client's properties file, or empty. The addresses are those that the user has typed, else those in the file, else those that
// the first cluster has named. The login in a file is never sent to addresses that only the first cluster has named.
func OtherTarget(app *cli.App, file string, typed, named []string) (Target, error) {
	var c commandConfig
	if file != "" {
		text, err := textfile.Read(file)
		if err != nil {
			return Target{}, cli.Usagef("%v", err)
		}
		if c, err = parseCommandConfig(&cli.App{Flags: cli.Flags{CommandConfig: file, Quiet: true}}, text); err != nil {
			return Target{}, cli.Usagef("%s: %v", file, err)
		}
		if c.empty {
			warnOfEmpty(app, file)
		}
	}
	t := Target{Settings: map[string]string{}}
	c.apply(t.Settings)
	addresses := typed
	switch {
	case len(typed) > 0:
		t.Source = "--from"
	case len(c.bootstrap) > 0:
		addresses, t.Source = c.bootstrap, "bootstrap.servers in "+file
	case file != "":
		return t, cli.Usagef("%s has no bootstrap.servers, and its login is sent only to an address that you name", file).
			WithNext("add bootstrap.servers to the file, or --from HOST:PORT")
	default:
		addresses, t.Source = named, "the mirror"
	}
	for _, a := range addresses {
		address, err := NetworkAddress(a)
		if err != nil {
			return t, cli.Usagef("%s: %v", t.Source, err)
		}
		t.Bootstrap = append(t.Bootstrap, address)
	}
	return t, checkSettings(t.Settings)
}

// ConnectTarget is like Connect for a target that the flags do not select.
func ConnectTarget(ctx context.Context, app *cli.App, target Target) (*Client, error) {
	c, err := OpenTarget(app.Name, target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	for _, step := range []func(context.Context) error{c.Reach, c.requestToken, c.dropSilentSeeds} {
		if err := step(ctx); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}
