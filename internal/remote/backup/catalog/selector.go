package catalog

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// namedTwins is how many backups with one number a message names.
const namedTwins = 5

// Selector is how a user has named a backup. Two copies of a cluster may have used the same number (S6), so only an id is always unique.
// The zero value selects all.
type Selector struct {
	Number int64
	// ID is the text of an ID, or empty. If it is set, Number does not count.
	ID string
}

// IsZero reports whether the user has named no backup.
func (s Selector) IsZero() bool { return s == Selector{} }

// Selects reports whether the user may mean a backup.
func (s Selector) Selects(id ID) bool {
	if s.ID != "" {
		return s.ID == id.String()
	}
	return s.Number == 0 || s.Number == id.Number
}

// String returns what the user has typed.
func (s Selector) String() string {
	if s.ID != "" {
		return fmt.Sprintf("%.40s", s.ID)
	}
	return fmt.Sprint(s.Number)
}

// Label names a backup in a message that asks for an id.
func Label(id ID, taken time.Time) string {
	return fmt.Sprintf("%s of %s", id, taken.UTC().Format("2006-01-02 15:04:05 UTC"))
}

// Ambiguous returns the text that asks the user to choose among the backups with a number, or "" if the entries have at most one.
func Ambiguous(ctx context.Context, s objstore.Store, cluster string, entries []Entry, number int64) string {
	var twins []ID
	for _, e := range entries {
		if e.ID.Number == number && len(twins) < namedTwins {
			twins = append(twins, e.ID)
		}
	}
	if len(twins) < 2 {
		return ""
	}
	labels := make([]string, len(twins))
	for i, id := range twins {
		labels[i] = id.String() + ", which cannot be read"
		if d, err := Read(ctx, s, cluster, id); err == nil {
			labels[i] = Label(id, d.Time)
		}
	}
	return AskForID(number, labels)
}

// AskForID returns the sentences that ask for one of several backups with a number.
func AskForID(number int64, labels []string) string {
	return fmt.Sprintf("Copies of the cluster have each taken a backup %d. Give an id in place of the number: %s.", number,
		strings.Join(labels[:min(len(labels), namedTwins)], ", or "))
}
