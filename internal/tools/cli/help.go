package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// helpCommand replaces cobra's, which succeeds for a command that does not exist.
func helpCommand(tool string) *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND...]", Short: "Show the help of a command", Example: "  " + tool + " help\n  " + tool + " help version",
		RunE: func(cmd *cobra.Command, args []string) error { return showHelp(cmd.Root(), args) },
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			var names []string
			if parent, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
				for _, name := range commandNames(parent) {
					if strings.HasPrefix(name, prefix) {
						names = append(names, name)
					}
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
	}
}

// showHelp prints what --help prints for a command below parent. Arguments of that command may follow its name.
func showHelp(parent *cobra.Command, path []string) error {
	cmd, rest, err := parent.Find(path)
	if err != nil {
		return err
	}
	if len(rest) > 0 && cmd.HasSubCommands() {
		root := cmd.Root().Name()
		next := root + " help" + strings.TrimPrefix(cmd.CommandPath(), root) + " " + Nearest(rest[0], commandNames(cmd))
		return Usagef("unknown command %q for %s", rest[0], cmd.CommandPath()).WithNext("%s", strings.TrimSpace(next))
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	return cmd.Help()
}

func commandNames(parent *cobra.Command) []string {
	var names []string
	for _, sub := range parent.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return names
}
