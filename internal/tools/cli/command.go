package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/shellword"
)

// Command is a chronikctl command that a tool suggests. It can be pasted into a shell, whatever its arguments are. Errors, hints and
// Print add the flags of the Connection.
type Command struct {
	path        string
	args, flags []string
}

// Ctl returns the command with a path such as "topic restore". An argument of type []string stands for its elements.
func Ctl(path string, args ...any) Command { return Command{path: path, args: words(args)} }

// With returns the command with a further flag and its value, if it takes one.
func (c Command) With(flag string, value ...any) Command {
	c.flags = slices.Concat(c.flags, []string{flag}, words(value))
	return c
}

func (c Command) String() string {
	all := slices.Concat(c.args, c.flags)
	if slices.ContainsFunc(c.args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) { // a group may be called --yes
		all = slices.Concat(c.flags, []string{"--"}, c.args)
	}
	return strings.TrimSuffix("chronikctl "+c.path+" "+quoteAll(all), " ")
}

func words(values []any) []string {
	var all []string
	for _, v := range values {
		if list, ok := v.([]string); ok {
			all = append(all, list...)
		} else {
			all = append(all, fmt.Sprint(v))
		}
	}
	return all
}

func quoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = Quote(w)
	}
	return strings.Join(quoted, " ")
}

// Quote returns a word as a shell reads it.
func Quote(word string) string { return shellword.Quote(word) }

// Connection holds the flags that make another command reach the same cluster as the same user. It has no secrets.
type Connection struct {
	flags []string
	user  string
}

// Connection returns the connection of this run.
func (a *App) Connection() Connection {
	c := Connection{flags: a.flagsForVariables(), user: a.User}
	for _, f := range [][2]string{{"-b", strings.Join(a.Bootstrap, ",")}, {"--profile", a.Profile}, {"--config", a.Config}, {"--socket", a.Socket},
		{"--command-config", a.CommandConfig}, {"--ca", a.CA}, {"--cert", a.Cert}} {
		if f[1] != "" {
			c.flags = append(c.flags, f[0], f[1])
		}
	}
	for _, setting := range a.Settings {
		if name, value, _ := strings.Cut(setting, "="); !Secret(name, value) {
			c.flags = append(c.flags, "-X", setting)
		}
	}
	return c
}

// flagsForVariables returns flags for the variables that chose the cluster. They may have been set for this command alone.
func (a *App) flagsForVariables() []string {
	if a.Getenv == nil {
		return nil
	}
	profile, bootstrap := a.Getenv("CHRONIK_PROFILE"), a.Getenv("CHRONIK_BOOTSTRAP")
	switch {
	case a.Profile != "":
	case profile != "":
		return []string{"--profile", profile}
	case bootstrap != "" && len(a.Bootstrap) == 0 && a.Config == "" && a.Socket == "" && !a.AddressInFile:
		return []string{"-b", bootstrap}
	}
	return nil
}

// clusterCommand matches the beginning of a command that connects to a cluster and does not say to which.
var clusterCommand = regexp.MustCompile(`\bchronikctl (--user \S+ )?` +
	`(?:acl|apply|backup|client|cluster|config|consume|doctor|export|group|metadata|mirror|operation|partition|produce|quota|rollback|status|store|topic|txn|user)\b((?: [a-z-]+)* --help)?`)

// Add adds the flags to each command in a text, also to those that a node has suggested. Doing it again changes nothing.
func (c Connection) Add(text string) string {
	if len(c.flags) == 0 && c.user == "" {
		return text
	}
	return clusterCommand.ReplaceAllStringFunc(text, func(command string) string {
		flags, m := c.flags, clusterCommand.FindStringSubmatch(command)
		if c.user != "" && m[1] == "" {
			flags = slices.Concat(flags, []string{"--user", c.user})
		}
		if m[2] != "" || len(flags) == 0 {
			return command
		}
		return "chronikctl " + quoteAll(flags) + strings.TrimPrefix(command, "chronikctl")
	})
}

// Retype makes the running command, with further flags, the next step after an error. Secret values of -X are masked.
func (a *App) Retype(e *Error, remark string, flags ...string) *Error {
	typed := slices.Clone(a.args)
	for i, arg := range typed {
		for _, setting := range a.Settings {
			if name, value, _ := strings.Cut(setting, "="); Secret(name, value) && strings.HasSuffix(arg, setting) {
				typed[i] = strings.TrimSuffix(arg, value) + "***"
			}
		}
	}
	end := slices.Index(typed, "--")
	if end < 0 {
		end = len(typed)
	}
	e.Next = fmt.Sprintf("%s %s   (%s)", a.Name, quoteAll(slices.Concat(a.flagsForVariables(), typed[:end], flags, typed[end:])), remark)
	e.retyped = true
	return e
}

// Secret reports whether the value of a setting must not be shown, such as that of sasl.password. The name of a file is not secret,
// nor is an address without a user and a query.
func Secret(name, value string) bool {
	if strings.HasSuffix(name, ".url") && !strings.ContainsAny(value, "@?") {
		return false
	}
	for _, word := range []string{"password", "secret", "token", "credential", "jaas", "key.pem"} {
		if strings.Contains(strings.ToLower(name), word) {
			return !strings.HasPrefix(value, "file:")
		}
	}
	return false
}
