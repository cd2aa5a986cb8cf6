package clientload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

var start = time.Unix(1_000_000, 0)

// visit is a connection that produces once and ends.
func visit(t *Table, address, id, topic string, bytes int) {
	var m Meter
	m.Open(t, address)
	m.Request("User:anna", id)
	m.Records(topic, bytes, 0)
	m.Close()
}

// list returns the busiest client first.
func list(t *Table, after time.Duration, topic string) (r chronikapi.ListClientsResponse) {
	t.List(start.Add(after), topic, &r)
	slices.SortFunc(r.Clients, func(a, b chronikapi.ClientLoad) int {
		return cmp.Compare(Weight(&b, topic != ""), Weight(&a, topic != ""))
	})
	return r
}

// The flooder arrives when the table is full, and each of its connections is lighter than those of the others.
func TestMadeUpNamesHideNobody(t *testing.T) {
	const n = 60_000
	for name, tt := range map[string]struct {
		address func(int) string
		sum     string // the address of the sum of the others
	}{
		"client ids": {func(int) string { return "10.0.0.2" }, "10.0.0.2"},
		"addresses":  {func(i int) string { return fmt.Sprint("fd00::", i) }, ""},
	} {
		table, flood := New(start), int64(0)
		for i := range n {
			visit(table, tt.address(i), fmt.Sprint("made-up-", i), "t", 5000)
			if i >= n/2 && i%20 == 0 {
				visit(table, "10.0.0.2", "flooder", "t", 100)
				flood++
			}
		}
		all := list(table, 0, "").Clients
		if c := all[0]; !c.Others || c.Address != tt.sum || c.Requests < n*8/10 {
			t.Errorf("%s: the first is %+v", name, c)
		}
		if c := all[1]; c.ClientID != "flooder" || c.Connections < flood*9/10 {
			t.Errorf("%s: the second is %+v, expected %d connections of the flooder", name, c, flood)
		}
		var requests, bytes int64
		for _, c := range all {
			requests, bytes = requests+c.Requests, bytes+c.Topics[0].BytesIn
		}
		if requests != n+flood || bytes != 5000*n+100*flood || len(all) > sets*(clientsInSet+sendersInSet)+1 {
			t.Errorf("%s: %d rows with %d requests and %d bytes", name, len(all), requests, bytes)
		}
	}
}

func TestManyIDsOfASenderAreOneSum(t *testing.T) {
	table := New(start)
	for i := range 500 {
		visit(table, "h", fmt.Sprint(i), "t", 10)
	}
	if all := list(table, 0, "t").Clients; len(all) != listedOfSender+1 || !all[0].Others || all[0].BytesIn != 10*(500-listedOfSender) {
		t.Errorf("%d rows, the first is %+v", len(all), all[0])
	}
}

func TestTopicsAndNamesAreBounded(t *testing.T) {
	table, id := New(start), strings.Repeat("x", 30_000)
	var m Meter
	m.Open(table, "h")
	m.Software(id)
	m.Request("User:anna", id)
	for i := range 1000 {
		m.Records(fmt.Sprint("t", i), 100, 0)
		if i >= 500 {
			m.Records("hot", 0, 60)
		}
	}
	m.Close()
	c := list(table, 0, "").Clients[0]
	if !c.Cut || len(c.ClientID) != MaxName || len(c.Software) != MaxName || len(c.Topics) != maxTopics || !c.MoreTopics || c.BytesIn != 100_000 {
		t.Errorf("%+v", c)
	}
	if r := list(table, 0, "hot"); len(r.Clients) != 1 || r.Clients[0].BytesIn != 0 || r.Clients[0].BytesOut < 29_000 {
		t.Errorf("the busiest topic: %+v", r)
	}
	if r := list(table, 0, "t0"); len(r.Clients) != 0 || r.Unchecked != 1 {
		t.Errorf("a topic that was dropped: %+v", r)
	}
}

func TestOnlyAWaitingClientOutlastsTwoPeriods(t *testing.T) {
	table := New(start)
	visit(table, "h", "gone", "t", 1)
	var m Meter
	m.Open(table, "h")
	m.Request("User:anna", "waits")
	m.Throttle(start, time.Minute)
	m.Throttle(start, time.Minute)
	for s := time.Second; s <= 22*time.Second; s += time.Second {
		m.Flush(start.Add(s))
		table.Advance(start.Add(s))
	}
	if r := list(table, 22*time.Second, ""); r.WindowMs != 7000 || len(r.Clients) != 1 || r.Clients[0].ThrottledMs != 7000 {
		t.Errorf("%+v", r)
	}
}

func TestRequestsBeforeALogin(t *testing.T) {
	for user, want := range map[string]string{"User:anna": "User:anna", "": Unknown} {
		table := New(start)
		var m Meter
		m.Open(table, "h")
		m.Request("", "web")
		m.Flush(start)
		m.Request(user, "web")
		m.Close()
		if all := list(table, 0, "").Clients; len(all) != 1 || all[0].User != want || all[0].Requests != 2 || all[0].Connections != 1 {
			t.Errorf("%q: %+v", user, all)
		}
	}
}

// producer returns what a produce request adds to the work of a node, with client IDs in turn.
func producer(ids int) func() {
	var m Meter
	m.Open(New(start), "10.0.0.1")
	names, i := make([]string, ids), 0
	for i := range names {
		names[i] = fmt.Sprint("client-", i)
	}
	return func() {
		if i++; i == ids {
			i = 0
		}
		m.Request("User:anna", names[i])
		m.Records("orders", 1024, 0)
	}
}

func TestARequestAllocatesNothing(t *testing.T) {
	for _, ids := range []int{1, 20_000} {
		produce := producer(ids)
		for range ids {
			produce()
		}
		if n := testing.AllocsPerRun(1000, produce); n != 0 {
			t.Errorf("%d client ids: %v allocations", ids, n)
		}
	}
}

// BenchmarkRequest is to be compared with BenchmarkProduce of kafkaserver.
func BenchmarkRequest(b *testing.B) {
	for _, ids := range []int{1, 100_000} {
		b.Run(fmt.Sprint("ids=", ids), func(b *testing.B) {
			produce := producer(ids)
			b.ReportAllocs()
			for b.Loop() {
				produce()
			}
		})
	}
}
