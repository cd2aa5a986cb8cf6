package command

import (
	"context"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Listed is what a command lists, in the plural.
type Listed string

// The lists that the cluster filters by the permissions of the user.
const (
	Topics       Listed = "topics"
	Groups       Listed = "groups"
	Transactions Listed = "transactional ids"
)

// NoteFiltered says on standard error that a result covers only what the user may see, if the cluster reports that it hides some names.
func NoteFiltered(ctx context.Context, app *cli.App, c *metaclient.Client, what Listed) {
	v, _ := c.Visibility(ctx)
	if what == Topics && v.TopicsFiltered || what == Groups && v.GroupsFiltered || what == Transactions && v.TransactionsFiltered {
		app.Hintf("note: this covers only the %s that this user may describe", string(what))
	}
}

// AtLeast marks the text of a sum as a lower bound if parts of the sum are unknown.
func AtLeast(text string, incomplete bool) string {
	if incomplete && text != "-" {
		return text + "+"
	}
	return text
}
