package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Change holds the --yes and --dry-run flags of a command that changes something.
type Change struct {
	Yes, DryRun bool
}

// Register adds the two flags.
func (c *Change) Register(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.Yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&c.DryRun, "dry-run", false, "show the changes without making them")
}

// Confirm asks for confirmation of a change. It returns proceed=false on a dry run.
// word must be typed to confirm where data can be lost, such as the name of a cluster or topic; if it is "", y is enough.
// Without a terminal it suggests the command as it was typed, with --yes, so that the suggestion is for the same cluster.
func (a *App) Confirm(c Change, question, word string) (proceed bool, err error) {
	if c.DryRun {
		a.Hintf("dry run: nothing was changed")
		return false, nil
	}
	if c.Yes {
		return true, nil
	}
	if !a.InTTY {
		return false, a.Retype(Usagef("%s: cannot ask for confirmation without a terminal", strings.TrimSuffix(question, "?")), "or --dry-run", "--yes")
	}
	question = Printable(question)
	if word == "" {
		fmt.Fprintf(a.Err, "%s [y/N] ", question)
	} else {
		fmt.Fprintf(a.Err, "%s\nType %s to continue: ", question, a.ErrStyle().Bold(Printable(word)))
	}
	line, err := bufio.NewReader(a.In).ReadString('\n')
	if err != nil && err != io.EOF {
		return false, fmt.Errorf("read answer: %w", err)
	}
	answer := strings.TrimSpace(line)
	ok := word != "" && answer == word || word == "" && (strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes"))
	if !ok {
		return false, &Error{Code: ExitDeclined, What: "declined; nothing was changed"}
	}
	return true, nil
}
