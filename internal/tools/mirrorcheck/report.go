package mirrorcheck

import (
	"cmp"
	"fmt"
	"slices"
)

// Kind says what a note means for the verdict.
type Kind string

// The kinds of notes, the worst first.
const (
	Differs     Kind = "differs"
	NotCompared Kind = "not compared" // it could not be read, or is not copied yet
	LeftOut     Kind = "left out"     // it need not be equal
)

// Note is a difference, or something that was not compared.
type Note struct {
	Kind Kind `json:"result"`
	// Subject is a name such as partition/orders-2, topic/orders, group/billing or acls.
	Subject string `json:"subject"`
	// Offset is that of the first difference in a partition, or -1.
	Offset int64  `json:"offset"`
	Text   string `json:"text"`
	// Err is why something could not be read.
	Err error `json:"-"`
}

func note(kind Kind, subject, format string, args ...any) Note {
	return Note{Kind: kind, Subject: subject, Offset: -1, Text: fmt.Sprintf(format, args...)}
}

func unread(subject string, err error) Note {
	return Note{Kind: NotCompared, Subject: subject, Offset: -1, Text: err.Error(), Err: err}
}

// Report is the result of a comparison. The numbers count what was compared and found equal.
type Report struct {
	Equal      bool   `json:"equal"`
	Topics     int    `json:"topics"` // whose settings are equal
	Partitions int    `json:"partitions"`
	Records    int64  `json:"records"`
	Groups     int    `json:"groups"`
	ACLs       int    `json:"acls"`
	Notes      []Note `json:"notes"`
}

// Count returns the number of notes of a kind.
func (r *Report) Count(kind Kind) (n int) {
	for i := range r.Notes {
		if r.Notes[i].Kind == kind {
			n++
		}
	}
	return n
}

func (r *Report) add(notes ...Note) { r.Notes = append(r.Notes, notes...) }

// finish sorts the notes and gives the verdict.
func (r *Report) finish() {
	order := []Kind{Differs, NotCompared, LeftOut}
	slices.SortStableFunc(r.Notes, func(a, b Note) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind)), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Text, b.Text))
	})
	r.Equal = sound(r.Notes)
}

// sound reports whether notes allow the verdict "equal".
func sound(notes []Note) bool {
	return !slices.ContainsFunc(notes, func(n Note) bool { return n.Kind != LeftOut })
}
