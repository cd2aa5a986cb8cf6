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
		if _, ok := txn.ParseState(name); !ok {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	all, err := h.txns.List(listFilter(req, r.version, h.clock.Now().UnixMilli()))
	if resp.ErrorCode = errorCode(err); err != nil {
		return resp
	}
	for i := range all {
		d := &all[i]
		if pattern != nil && !pattern.MatchString(d.ID) {
			continue
		}
		out := kmsg.NewListTransactionsResponseTransactionState()
		out.TransactionalID, out.ProducerID, out.TransactionState = d.ID, d.Producer.ID, d.State.String()
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}

// listFilter returns the filters of a request, except its pattern, whose cost the client chooses.
func listFilter(req *kmsg.ListTransactionsRequest, version int16, nowMs int64) txn.Filter {
	openOnly := len(req.StateFilters) > 0
	states := map[txn.State]bool{}
	for _, name := range req.StateFilters {
		if state, ok := txn.ParseState(name); ok {
			states[state] = true
			openOnly = openOnly && state.Open()
		}
	}
	slices.Sort(req.ProducerIDFilters)
	return txn.Filter{OpenOnly: openOnly, Keep: func(d txn.Description) bool {
		_, named := slices.BinarySearch(req.ProducerIDFilters, d.Producer.ID)
		switch {
		case len(req.StateFilters) > 0 && !states[d.State]:
			return false
		case len(req.ProducerIDFilters) > 0 && !named:
			return false
		case version >= 1 && req.DurationFilterMillis >= 0:
			return nowMs-d.StartedMs > req.DurationFilterMillis
		}
		return true
	}}
}
