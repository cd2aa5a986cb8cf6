package owner

import (
	"context"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// endsOtherwise reports whether a log that has the stored batches below end lacks the stored outcome of a transaction that spans end. Two
// copies can part between a transaction's records and its marker. A transaction that is still open counts too: its coordinator may end it
// either way before the claim commits.
func (d *decision) endsOtherwise(ctx context.Context, m *candidate, end int64, log Local) (bool, error) {
	if m.own || end <= log.Start {
		return false, nil
	}
	e, found, err := m.Find(object.Pages(ctx, d.survey.store, d.folder), end-1)
	if !found {
		return false, err
	}
	footer, err := object.ReadFooter(ctx, d.survey.store, d.folder, e)
	if err != nil {
		return false, err
	}
	return outcomesDiffer(footer.AbortedIn(end, end), log), nil
}

// outcomesDiffer compares the stored aborted transactions that span an offset with those of a log.
func outcomesDiffer(stored []object.Aborted, log Local) bool {
	unmatched := map[int64]bool{}
	for _, producer := range log.Aborted {
		unmatched[producer] = true
	}
	for _, a := range stored {
		if !unmatched[a.ProducerID] && a.First >= log.Start { // a replica that began later may know nothing of it
			return true
		}
		delete(unmatched, a.ProducerID)
	}
	return log.Open || len(unmatched) > 0
}
