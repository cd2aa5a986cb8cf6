package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A small request must not make the node build the description of a large group or transaction again and again.
func TestRepeatedNamesAreRefused(t *testing.T) {
	s := newStack(t, Limits{})
	s.startGroups(t)
	s.txn.txns = txn.New(txn.Options{})
	c := s.dial(t)
	names := append(slices.Repeat([]string{"a"}, maxMentions+1), "b")
	fetch := &kmsg.OffsetFetchRequest{}
	for _, name := range names {
		fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: name})
	}
	groups := c.ask(5, &kmsg.DescribeGroupsRequest{Groups: names}).(*kmsg.DescribeGroupsResponse).Groups
	offsets := c.ask(8, fetch).(*kmsg.OffsetFetchResponse).Groups
	txns := c.ask(0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: names}).(*kmsg.DescribeTransactionsResponse).TransactionStates
	for i := range names {
		for api, got := range map[string]int16{"DescribeGroups": groups[i].ErrorCode, "OffsetFetch": offsets[i].ErrorCode, "DescribeTransactions": txns[i].ErrorCode} {
			if (got == kerr.InvalidRequest.Code) != (i == maxMentions) {
				t.Errorf("%s, name %d: %s", api, i, code(got))
			}
		}
	}
}
