package kafkaserver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/meta/survey"
)

// keepFor is how long a costly answer is reused: every node asks for it.
const keepFor = 30 * time.Second

// kept is a value that is costly to read.
type kept[T any] struct {
	mu    sync.Mutex // guards the fields below
	read  time.Time
	value T
}

// get returns the value, and reads it if it is too old. One that comes with an error is not kept.
func (k *kept[T]) get(read func() (T, error)) (T, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.read) < keepFor {
		return k.value, nil
	}
	value, err := read()
	if err == nil {
		k.read, k.value = time.Now(), value
	}
	return value, err
}

// Witness answers the questions of nodes that survey the cluster. It says what the server would tell chronikctl status, without counting
// as a client.
type Witness struct {
	node              *nodeAPIs
	operator          *operatorAPIs
	txns              *txn.Coordinator
	transactions      kept[[]survey.Transaction] // reads every open transaction
	operations, trash kept[*survey.Answer]       // read the size of every replica
	store             kept[*survey.Answer]       // asks every node
}

// NewWitness returns the witness of a server.
func NewWitness(s *Server) *Witness {
	return &Witness{node: s.node, operator: s.operator, txns: s.deps.Txns}
}

// Answer answers a question. It may block for as long as the node's disk does.
func (w *Witness) Answer(ctx context.Context, q survey.Question) (*survey.Answer, error) {
	switch q.Subject {
	case survey.State:
		return w.state(), nil
	case survey.Entry:
		if hash, ok := w.node.entryHash(q.Offset); ok {
			return &survey.Answer{EntryHash: hash[:]}, nil
		}
		return &survey.Answer{}, nil
	case survey.Operations:
		return w.operations.get(func() (*survey.Answer, error) { return w.readOperations(ctx) })
	case survey.Trash:
		return w.trash.get(func() (*survey.Answer, error) { return w.readTrash(ctx) })
	case survey.Store:
		return w.store.get(func() (*survey.Answer, error) {
			resp := w.node.describeStore(ctx, &chronikapi.DescribeStoreRequest{})
			resp.Store.Topics = nil // no finding needs them
			return &survey.Answer{Store: resp.AppendTo(nil)}, ctx.Err()
		})
	case survey.Mirrors:
		resp, err := w.operator.describeMirrors(ctx, &chronikapi.DescribeMirrorsRequest{})
		if err != nil {
			return nil, err
		}
		return &survey.Answer{Mirrors: resp.AppendTo(nil)}, nil
	}
	return nil, fmt.Errorf("unknown subject %.40q", q.Subject)
}

func (w *Witness) state() *survey.Answer {
	req := chronikapi.NewNodeInfoRequest()
	req.SetVersion(survey.InfoVersion)
	info := w.node.handleNodeInfo(nil, req)
	open, err := w.transactions.get(w.readTransactions)
	return &survey.Answer{Info: info.AppendTo(nil), LatestVersion: metadata.LatestVersion, Members: w.members(), Transactions: open, Loading: err != nil}
}

func (w *Witness) members() (all []survey.Member) {
	var log kmsg.DescribeQuorumResponseTopicPartition
	status := w.node.meta.Status()
	describeLog(&log, &status)
	for _, m := range log.CurrentVoters {
		all = append(all, survey.Member{Node: m.ReplicaID, Voter: true, End: m.LogEndOffset})
	}
	for _, m := range log.Observers {
		all = append(all, survey.Member{Node: m.ReplicaID, LostDisk: metadata.IsLostDisk(m.ReplicaDirectoryID), End: m.LogEndOffset})
	}
	return all
}

// readTransactions returns the oldest open transactions, and an error if some could not be read.
func (w *Witness) readTransactions() (open []survey.Transaction, _ error) {
	all, err := w.txns.List(txn.Filter{OpenOnly: true})
	nowMs := w.operator.clock.Now().UnixMilli()
	for i := range all {
		open = append(open, survey.Transaction{ID: all[i].ID, OpenMs: nowMs - all[i].StartedMs})
	}
	slices.SortFunc(open, func(a, b survey.Transaction) int { return cmp.Compare(b.OpenMs, a.OpenMs) })
	return slices.Clone(open[:min(len(open), survey.MaxTransactions)]), err
}

func (w *Witness) readOperations(ctx context.Context) (*survey.Answer, error) {
	if w.node.meta.Status().Role != metalog.RoleLeader {
		return nil, metalog.ErrNotController
	}
	req := &chronikapi.DescribeOperationsRequest{}
	all, err := w.operator.describeOperations(ctx, req)
	return &survey.Answer{Operations: w.operator.describeOperationsResponse(req, all, err).AppendTo(nil)}, cmp.Or(err, ctx.Err())
}

func (w *Witness) readTrash(ctx context.Context) (*survey.Answer, error) {
	topics, err := w.operator.controller.DescribeTrash(ctx)
	a := &survey.Answer{}
	for i := range topics {
		a.TrashBytes += max(0, topics[i].Bytes)
	}
	return a, cmp.Or(err, ctx.Err())
}
