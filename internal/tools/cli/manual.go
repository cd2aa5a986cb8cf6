package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manualCommands returns a command and all below it, in the order of the help texts.
func manualCommands(root *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{root}
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			all = append(all, manualCommands(c)...)
		}
	}
	return all
}

// synopsis returns how a command is called, without the hint that it has flags.
func synopsis(c *cobra.Command) string {
	if c.HasAvailableSubCommands() && c.HasParent() {
		return c.CommandPath() + " COMMAND"
	}
	return strings.TrimSuffix(c.UseLine(), " [flags]")
}

func description(c *cobra.Command) string {
	if c.Long != "" {
		return c.Long
	}
	return c.Short + "."
}

// eachFlag calls fn with each flag of a command except --help: how it is given, and what it does.
func eachFlag(flags *pflag.FlagSet, fn func(spelling, usage string)) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		spelling := "--" + f.Name
		if f.Shorthand != "" && f.Shorthand != f.Name {
			spelling = "-" + f.Shorthand + ", " + spelling
		} else if f.Shorthand != "" {
			spelling = "-" + f.Shorthand
		}
		if value != "" {
			spelling += " " + value
		}
		if d := f.DefValue; d != "" && d != "false" && d != "[]" && d != "0" && d != "0s" && !strings.Contains(usage, "default") {
			usage += " (default " + d + ")"
		}
		fn(spelling, usage)
	})
}

// WriteReference writes all commands of a tool as one Markdown page.
func WriteReference(root *cobra.Command, w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "# %s\n\n%s\n\n| command | |\n|---|---|\n", root.Name(), description(root))
	all := manualCommands(root)
	for _, c := range all[1:] {
		if !c.HasAvailableSubCommands() {
			fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", strings.TrimPrefix(c.CommandPath(), root.Name()+" "), strings.ReplaceAll(c.CommandPath(), " ", "-"), c.Short)
		}
	}
	flags := func(title string, set *pflag.FlagSet) {
		first := true
		eachFlag(set, func(spelling, usage string) {
			if first {
				fmt.Fprintf(&b, "\n%s\n\n", title)
				first = false
			}
			fmt.Fprintf(&b, "* `%s`: %s\n", spelling, strings.NewReplacer("*", `\*`, "_", `\_`, "<", `\<`).Replace(usage))
		})
	}
	flags("Global flags:", root.PersistentFlags())
	for _, c := range all[1:] {
		if c.HasAvailableSubCommands() {
			continue
		}
		fmt.Fprintf(&b, "\n## %s\n\n```text\n%s\n\n%s\n```\n", c.CommandPath(), synopsis(c), description(c))
		flags("Flags:", c.NonInheritedFlags())
		if c.HasExample() {
			fmt.Fprintf(&b, "\n```sh\n%s\n```\n", unindent(c.Example))
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

func unindent(s string) string { return strings.TrimSpace(strings.ReplaceAll(s, "\n  ", "\n")) }

// WriteManPage writes the manual page of a tool with all its commands, for man(1).
func WriteManPage(root *cobra.Command, w io.Writer) error {
	var b bytes.Buffer
	text := func(s string) { b.WriteString(roff(s) + "\n") }
	verbatim := func(s string) { fmt.Fprintf(&b, ".nf\n%s\n.fi\n", roff(s)) }
	flags := func(set *pflag.FlagSet) {
		eachFlag(set, func(spelling, usage string) { fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s\n", roff(spelling), roff(usage)) })
	}
	fmt.Fprintf(&b, ".TH %s 1 \"\" Chronik \"Chronik manual\"\n.SH NAME\n", strings.ToUpper(roff(root.Name())))
	text(root.Name() + " - " + root.Short)
	b.WriteString(".SH DESCRIPTION\n")
	verbatim(description(root))
	options := 0
	eachFlag(root.NonInheritedFlags(), func(_, _ string) { options++ })
	if options > 0 {
		b.WriteString(".SH OPTIONS\n")
	}
	flags(root.NonInheritedFlags())
	all := manualCommands(root)
	if len(all) > 1 {
		b.WriteString(".SH COMMANDS\n")
	}
	for _, c := range all[1:] {
		if c.HasAvailableSubCommands() {
			continue
		}
		fmt.Fprintf(&b, ".SS %s\n", roff(synopsis(c)))
		verbatim(description(c))
		flags(c.NonInheritedFlags())
		if c.HasExample() {
			b.WriteString(".PP\nExamples:\n.RS\n")
			verbatim(unindent(c.Example))
			b.WriteString(".RE\n")
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

// roff escapes text for a manual page.
func roff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(s)
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
