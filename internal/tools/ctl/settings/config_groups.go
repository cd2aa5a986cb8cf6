package settings

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// parseGroups parses a RESOURCE argument after its first "group/". The name of a group may contain commas.
func parseGroups(ctx context.Context, app *cli.App, c *metaclient.Client, arg string) ([]metaclient.Resource, error) {
	known := sync.OnceValues(func() ([]string, error) { return knownGroups(ctx, app, c) })
	var all []metaclient.Resource
	seen := map[string]bool{}
	for _, s := range strings.Split(arg, ",group/") {
		names, err := selectGroups(s, known)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if !seen[name] {
				all, seen[name] = append(all, metaclient.Resource{Group: name}), true
			}
		}
	}
	return all, nil
}

// knownGroups returns the groups that exist or have settings, sorted.
func knownGroups(ctx context.Context, app *cli.App, c *metaclient.Client) ([]string, error) {
	configured, err := c.ConfiguredGroups(ctx)
	if err != nil {
		return nil, err
	}
	existing, err := c.GroupNames(ctx)
	if err != nil {
		return nil, err
	}
	command.NoteFiltered(ctx, app, c, command.Groups)
	return slices.Compact(slices.Sorted(slices.Values(append(configured, existing...)))), nil
}

var (
	withoutEscapes = strings.NewReplacer(`\\`, ``, `\*`, ``, `\?`, ``, `\[`, ``)
	unescaped      = strings.NewReplacer(`\\`, `\`, `\*`, `*`, `\?`, `?`, `\[`, `[`)
	// asPathPattern keeps other backslashes as characters, and hides slashes, which a * of path.Match does not match.
	asPathPattern = strings.NewReplacer(`\\`, `\\`, `\*`, `\*`, `\?`, `\?`, `\[`, `\[`, `\`, `\\`, "/", "\x00")
)

// selectGroups returns the group that s names, or the known groups that it matches.
func selectGroups(s string, known func() ([]string, error)) (names []string, err error) {
	if s == "" {
		return nil, cli.Usagef("group/ needs the name of a group")
	}
	if !strings.ContainsAny(withoutEscapes.Replace(s), "*?[") {
		return []string{unescaped.Replace(s)}, nil
	}
	pattern, literal := asPathPattern.Replace(s), metaclient.Resource{Group: s}
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, cli.Usagef("pattern %q: %v; a group of that name is %s", s, err, literal)
	}
	groups, err := known()
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		if ok, _ := path.Match(pattern, strings.ReplaceAll(g, "/", "\x00")); ok {
			names = append(names, g)
		}
	}
	if len(names) == 0 {
		return nil, cli.Failf("no group matches %s; a group of that name is %s", s, literal).WithNext("chronikctl group list")
	}
	return names, nil
}
