package health

import (
	"fmt"
	"slices"
	"time"
)

// LongTransaction is how long a transaction may be open before it counts as a problem: read_committed consumers wait for its end.
const LongTransaction = 5 * time.Minute

// OpenTransaction is a transaction that has not ended.
type OpenTransaction struct {
	ID         string // transactional id
	OpenMs     int64
	Partitions []string // topic-partition
}

// judgeTransactions reports the oldest transaction, and how many others are open for too long.
func (s *Status) judgeTransactions(f *Facts) {
	if len(f.Transactions) == 0 {
		return
	}
	t := slices.MaxFunc(f.Transactions, func(a, b OpenTransaction) int { return int(a.OpenMs - b.OpenMs) })
	text := fmt.Sprintf("read_committed consumers of %s have been waiting for %d min for transactional id %s", some(t.Partitions), t.OpenMs/60_000, t.ID)
	if n := len(f.Transactions); n > 1 {
		text += fmt.Sprintf("; %d transactions have been open for more than %d min", n, int(LongTransaction.Minutes()))
	}
	s.add(Finding{Code: TransactionOpen, Severity: Healthy, Text: text, TransactionalID: t.ID})
}
