package kafkaserver

import (
	"regexp"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ListTransactions, min: 0, max: 2}, (*txnAPIs).handleListTransactions)
}

// handleListTransactions lists the transactional ids that this node coordinates.
func (h *txnAPIs) handleListTransactions(r *request, req *kmsg.ListTransactionsRequest) kmsg.Response {
	resp := kmsg.NewPtrListTransactionsResponse()
	var pattern *regexp.Regexp
	if req.TransactionalIDPattern != nil && *req.TransactionalIDPattern != "" {
		var err error
		if pattern, err = regexp.Compile("^(?:" + *req.TransactionalIDPattern + ")$"); err != nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			return resp
		}
	}
	for _, name := range req.StateFilters {
		if !txn.IsState(name) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	all, err := h.txns.List()
	if resp.ErrorCode = errorCode(err); err != nil {
		return resp
	}
	nowMs := h.clock.Now().UnixMilli()
	for i := range all {
		d := &all[i]
		switch {
		case len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, d.State.String()),
			len(req.ProducerIDFilters) > 0 && !slices.Contains(req.ProducerIDFilters, d.Producer.ID),
			r.version >= 1 && req.DurationFilterMillis >= 0 && nowMs-d.StartedMs <= req.DurationFilterMillis,
			pattern != nil && !pattern.MatchString(d.ID):
			continue
		}
		out := kmsg.NewListTransactionsResponseTransactionState()
		out.TransactionalID, out.ProducerID, out.TransactionState = d.ID, d.Producer.ID, d.State.String()
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}
