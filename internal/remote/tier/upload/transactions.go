package upload

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// transactions derives what S4 stores about one chunk: from the transactions that spanned its beginning, its batches, and the aborted index.
type transactions struct {
	open map[int64]*transaction // by producer
	// ended are the aborted transactions from before the chunk that it ends. The index lacks them if this replica has none of their records.
	ended []object.Aborted
	// contradicted is set if the log gives an earlier transaction another outcome than the store.
	contradicted bool
}

type transaction struct {
	object.Transaction
	earlier bool // it began before the chunk, so Commit is known
	written bool // it has a batch in the chunk
}

func newTransactions(before []object.Transaction) *transactions {
	t := &transactions{open: make(map[int64]*transaction, len(before))}
	for _, x := range before {
		t.open[x.ProducerID] = &transaction{Transaction: x, earlier: true}
	}
	return t
}

// add follows the next batch. A transaction ends at the first marker of its producer.
func (t *transactions) add(h *recordbatch.Header, batch []byte) error {
	if !h.Transactional() && !h.Control() || !h.HasProducer() {
		return nil
	}
	x := t.open[h.ProducerID]
	switch {
	case h.Control() && x != nil && x.earlier:
		m, err := recordbatch.ParseMarker(batch)
		if err != nil {
			return err
		}
		t.contradicted = t.contradicted || m.Commit != x.Commit
		if !m.Commit {
			t.ended = append(t.ended, object.Aborted{ProducerID: x.ProducerID, First: x.First, Marker: h.BaseOffset})
		}
		fallthrough
	case h.Control():
		delete(t.open, h.ProducerID)
	case x == nil:
		t.open[h.ProducerID] = &transaction{Transaction: object.Transaction{ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch,
			First: h.BaseOffset}, written: true}
	default:
		x.ProducerEpoch, x.written = h.ProducerEpoch, true
	}
	return nil
}

// decide sets the outcomes of the transactions that span the chunk's end, and returns the list for its footer. The chunk ends at the last
// stable offset at most, so a transaction that the index does not list is committed.
func (t *transactions) decide(index []object.Aborted, end int64) []object.Aborted {
	list := slices.DeleteFunc(index, func(a object.Aborted) bool { return a.First >= end })
	later, listed := map[int64]bool{}, map[int64]bool{} // producers whose marker follows the chunk; markers in it
	for _, a := range list {
		if a.Marker >= end {
			later[a.ProducerID] = true
		} else if len(t.ended) > 0 {
			listed[a.Marker] = true
		}
	}
	for _, x := range t.open { // the order has no effect
		if x.written {
			commit := !later[x.ProducerID]
			t.contradicted = t.contradicted || x.earlier && x.Commit != commit
			x.Commit = commit
		}
	}
	for _, a := range t.ended {
		if !listed[a.Marker] {
			list = append(list, a)
		}
	}
	slices.SortFunc(list, func(a, b object.Aborted) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Marker, b.Marker))
	})
	return list
}

// spanning returns the transactions that span the chunk's end, after decide.
func (t *transactions) spanning() (list []object.Transaction) {
	for _, x := range t.open {
		list = append(list, x.Transaction)
	}
	slices.SortFunc(list, func(a, b object.Transaction) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return list
}
