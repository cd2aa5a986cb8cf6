package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.InitProducerID, min: 0, max: 5}, (*txnAPIs).handleInitProducerID)
}

const (
	producerIDWait  = 5 * time.Second // maximum wait of a request for a new block of producer IDs
	producerIDBlock = 1000            // as in Kafka
)

var errNotRegistered = errors.New("this broker is not registered yet")

// producerIDs allocates producer IDs from a block that the controller has committed for this process. The rest of a block is discarded when
// the process stops, so no ID is used twice.
type producerIDs struct {
	turn      chan struct{} // bound 1: a lock for the other fields, also held while a new block is fetched
	next, end int64
}

func newProducerIDs() producerIDs { return producerIDs{turn: make(chan struct{}, 1)} }

// handleInitProducerID gives an ID to an idempotent producer, or an ID and epoch to a producer with a transactional ID. Until the cluster has
// transactions, a transactional ID gets a fatal error.
func (h *txnAPIs) handleInitProducerID(r *request, req *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	switch {
	case req.TransactionalID != nil && *req.TransactionalID == "":
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	case req.TransactionalID != nil && !h.hasTransactions():
		resp.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		return resp
	case r.version >= initKnown && (req.ProducerID < 0) != (req.ProducerEpoch < 0):
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	case h.image().WholeRestore() != nil: // S17
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp
	case req.TransactionalID != nil:
		init := txn.InitRequest{ID: *req.TransactionalID, Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond, ProducerID: -1, Epoch: -1}
		if r.version >= initKnown {
			init.ProducerID, init.Epoch = req.ProducerID, req.ProducerEpoch
		}
		p, err := h.txns.Init(r.ctx, init)
		if resp.ErrorCode = initCode(err, r.version); err == nil {
			resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
		}
		return resp
	}
	id, err := h.nextProducerID(r.ctx)
	if err != nil {
		h.log.Warn("cannot allocate producer ids", "error", err)
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code // all clients retry after this error
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

const (
	initKnown  = 3 // first version in which a producer names the ID that it has
	initFenced = 4 // first version whose clients know PRODUCER_FENCED
)

func initCode(err error, version int16) int16 {
	if errors.Is(err, txn.ErrFenced) && version < initFenced {
		return kerr.InvalidProducerEpoch.Code
	}
	return txnCode(err, fencedSince)
}

// NextProducerID returns the next ID, and fetches a new block when the last one is used up. producerIDWait includes the wait for the lock,
// so that without a controller all waiting producers get an error within that time.
func (s *Server) NextProducerID(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, producerIDWait)
	defer cancel()
	p := &s.producerIDs
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for a block of producer ids: %w", ctx.Err())
	}
	if r := s.image().LastRestore(); r != nil && p.next < r.FirstProducerID { // the old cluster has used this block too (S17)
		p.next = p.end
	}
	if p.next == p.end {
		self := s.image().Broker(s.deps.NodeID)
		if self == nil {
			return 0, errNotRegistered
		}
		first, end, err := s.allocateProducerIDs(ctx, self.Epoch, producerIDBlock)
		if err != nil {
			return 0, err
		}
		p.next, p.end = first, end
	}
	p.next++
	return p.next - 1, nil
}
