package kafkaserver

import (
	"context"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.DeleteTransactionalIDs), private: true}, (*txnAPIs).handleDeleteTransactionalIDs)
}

// handleDeleteTransactionalIDs counts or deletes idle transactional ids in one partition (T23).
func (h *txnAPIs) handleDeleteTransactionalIDs(r *request, req *chronikapi.DeleteTransactionalIDsRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.DeleteTransactionalIDsResponse)
	if req.Partition == chronikapi.OnlyCoordinators {
		if t := h.image().Topic(txn.TopicName); t != nil {
			for i := range t.Partitions {
				resp.Coordinators = append(resp.Coordinators, t.Partitions[i].Leader)
			}
		}
		return resp
	}
	if err := checkIDSelection(req); err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, err.Error()
		return resp
	}
	ctx, cancel := context.WithTimeout(r.ctx, time.Duration(req.TimeoutMs)*time.Millisecond)
	defer cancel()
	idle := time.Duration(req.IdleMs) * time.Millisecond
	ids, err := h.txns.IdleIDs(ctx, req.Partition, idle)
	if err == nil {
		ids, resp.Denied, err = deletableIDs(ctx, r.access(h.guard), ids, req.Patterns)
	}
	slices.Sort(ids)
	deletes := !req.ValidateOnly && len(ids) > 0
	if deletes {
		ids, err = h.txns.DeleteIdle(ctx, req.Partition, ids, idle)
	}
	resp.Count = int64(len(ids))
	resp.Examples = ids[:min(len(ids), chronikapi.MaxIDExamples)]
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), err.Error()
	}
	if deletes && (err != nil || len(ids) > 0) {
		h.guard.logDeletedIDs(r, req, resp)
	}
	return resp
}

func checkIDSelection(req *chronikapi.DeleteTransactionalIDsRequest) error {
	if req.IdleMs < 0 || req.IdleMs > math.MaxInt64/int64(time.Millisecond) {
		return fmt.Errorf("the idle time of %d ms is out of range", req.IdleMs)
	}
	if n := len(req.Patterns); n == 0 || n > chronikapi.MaxIDPatterns {
		return fmt.Errorf("the request has %d patterns, but needs 1 to %d", n, chronikapi.MaxIDPatterns)
	}
	for _, p := range req.Patterns {
		if len(p) > chronikapi.MaxIDPatternBytes {
			return fmt.Errorf("a pattern is longer than %d bytes", chronikapi.MaxIDPatternBytes)
		}
		if _, err := path.Match(p, ""); err != nil {
			return fmt.Errorf("pattern %q: %w", p, err)
		}
	}
	return nil
}

// selectsID reports whether an id matches a pattern, and none of those that begin with "!".
func selectsID(patterns []string, id string) (selected bool) {
	for _, pattern := range patterns {
		pattern, excludes := strings.CutPrefix(pattern, "!")
		if matches, _ := path.Match(pattern, id); matches { // a malformed pattern matches nothing
			if excludes {
				return false
			}
			selected = true
		}
	}
	return selected
}

// deletableIDs keeps the ids that match a pattern and that the client may write with. Transactional
// ids have no Delete permission, and Write already allows a client to fence their producers. denied
// counts the other matching ids, as far as the client may see them.
func deletableIDs(ctx context.Context, x *access, ids, patterns []string) (allowed []string, denied int64, err error) {
	allowed = ids[:0]
	logged := false
	for _, id := range ids {
		if err := ctx.Err(); err != nil {
			return nil, 0, err
		}
		if !selectsID(patterns, id) || !x.sees(metadata.OpDescribe, metadata.ACLTransactionalID, id) {
			continue
		}
		if x != nil && !logged && !x.allows(metadata.OpWrite, metadata.ACLTransactionalID, id) {
			_ = x.refuse(metadata.OpWrite, metadata.ACLTransactionalID, id) // only to log the first one
			logged = true
		}
		if x.sees(metadata.OpWrite, metadata.ACLTransactionalID, id) {
			allowed = append(allowed, id)
		} else {
			denied++
		}
	}
	return allowed, denied, nil
}

// logDeletedIDs writes one audit line for a request, because it may delete a million ids.
func (g *guard) logDeletedIDs(r *request, req *chronikapi.DeleteTransactionalIDsRequest, resp *chronikapi.DeleteTransactionalIDsResponse) {
	result := "ok"
	if resp.ErrorCode != 0 {
		result = kerr.TypedErrorForCode(resp.ErrorCode).Message
	}
	g.log.Warn("audit", append(auditedClient(r, "delete-transactional-ids"),
		"patterns", auditedName(strings.Join(req.Patterns, ",")),
		"idle_ms", req.IdleMs,
		"partition", req.Partition,
		"count", resp.Count,
		"first", auditedName(strings.Join(resp.Examples, ",")),
		"result", result)...)
}
