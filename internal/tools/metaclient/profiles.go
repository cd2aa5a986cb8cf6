package metaclient

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Profiles is the content of profiles.toml:
//
//	current = "dev"
//	[profiles.dev]
//	bootstrap = ["127.0.0.1:9092"]
//	[profiles.dev.settings]
//	"sasl.username" = "alice"
type Profiles struct {
	Current  string             `toml:"current,omitempty"`
	Profiles map[string]Profile `toml:"profiles"`
	Path     string             `toml:"-"`
	empty    bool               // the file exists, and has no settings; Save never writes such a file
}

// Profile is how to connect to one cluster.
type Profile struct {
	Bootstrap []string          `toml:"bootstrap"`
	Settings  map[string]string `toml:"settings,omitempty"`
}

// LoadProfiles reads profiles.toml. A file that does not exist has no profiles.
func LoadProfiles(app *cli.App) (*Profiles, error) {
	all := &Profiles{Profiles: map[string]Profile{}, Path: filepath.Join(app.ConfigDir, "profiles.toml")}
	if app.ConfigDir == "" {
		return all, nil
	}
	unknown, empty, err := readTOML(all.Path, all)
	all.empty = empty
	switch {
	case errors.Is(err, os.ErrNotExist):
		return all, nil
	case err != nil:
		return nil, cli.Usagef("read profiles: %v", err)
	}
	if len(unknown) > 0 {
		return nil, cli.Usagef("%s: unknown key %s", all.Path, unknown[0])
	}
	return all, nil
}

// Names returns the names of all profiles in order.
func (p *Profiles) Names() []string { return slices.Sorted(maps.Keys(p.Profiles)) }

// Get returns a profile. source is where its name comes from, for errors.
func (p *Profiles) Get(source, name string) (Profile, error) {
	found, ok := p.Profiles[name]
	if ok {
		return found, nil
	}
	if len(p.Profiles) == 0 {
		return found, cli.Usagef("%s %s: there are no profiles in %s", source, name, p.Path).WithNext("%s", cli.Ctl("profile add", name).With("-b", "HOST:PORT"))
	}
	e := cli.Usagef("%s: there is no profile %q in %s", source, name, p.Path)
	if s := cli.Nearest(name, p.Names()); s != "" {
		return found, e.WithNext("--profile %s", cli.Quote(s))
	}
	return found, e.WithNext("known profiles: %s", strings.Join(p.Names(), ", "))
}

// Save replaces the file. Only its owner can read it, because settings may contain passwords.
func (p *Profiles) Save() error {
	var b bytes.Buffer
	if err := toml.NewEncoder(&b).SetIndentTables(true).Encode(p); err != nil {
		return fmt.Errorf("encode profiles: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(p.Path), 0o700); err != nil {
		return fmt.Errorf("write profiles: %w", err)
	}
	tmp := p.Path + ".new"
	if err := errors.Join(os.WriteFile(tmp, b.Bytes(), 0o600), os.Rename(tmp, p.Path)); err != nil {
		return fmt.Errorf("write profiles: %w", err)
	}
	return nil
}

// chosenProfile returns the profile that applies, and its name.
func chosenProfile(app *cli.App, all *Profiles) (Profile, string, error) {
	name, source := app.Profile, "--profile"
	if name == "" {
		name, source = app.Getenv("CHRONIK_PROFILE"), "CHRONIK_PROFILE"
	}
	if name == "" {
		if name, source = all.Current, all.Path; name == "" {
			return Profile{}, "", nil
		}
	}
	p, err := all.Get(source, name)
	return p, name, err
}
