package ctl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// openTransaction begins a transaction with one record, and leaves it open.
func openTransaction(t *testing.T, c *metaclient.Client, id string) metaclient.Transaction {
	t.Helper()
	kc, err := c.With(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kc.Close)
	if err := kc.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := kc.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	all, err := c.Transactions(t.Context(), time.Now(), id)
	if err != nil || len(all) != 1 || !all[0].Open() {
		t.Fatal(all, err)
	}
	return all[0]
}

func TestTransactionsAreFoundAndEnded(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	left := openTransaction(t, c, "payments-1")
	sink := openTransaction(t, c, "sink-1")

	if r := sh.run(t, "txn", "list", "pay*", "-o", "name"); r.code != 0 || r.out != "transaction/payments-1\n" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "describe", "payments-1"); r.code != 0 || !strings.Contains(r.out, "Ongoing") || !strings.Contains(r.out, "orders-0") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "abort", "payment", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "does not exist") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "abort", "payments-1", "--dry-run"); r.code != 0 || !strings.Contains(r.out, "would be aborted") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "abort", "payments-1", "--yes"); r.code != 0 || !strings.Contains(r.out, "aborted") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "abort", "payments-1", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "no open transaction") {
		t.Errorf("%+v", r)
	}

	producer := fmt.Sprint(sink.ProducerID)
	if r := sh.run(t, "txn", "commit", "sink-1", "--producer", producer, "--epoch", fmt.Sprint(sink.ProducerEpoch+1), "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "nothing has changed") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "txn", "commit", "sink-1", "--producer", producer, "--epoch", fmt.Sprint(sink.ProducerEpoch), "--yes"); r.code != 0 || !strings.Contains(r.out, "committed") {
		t.Errorf("%+v", r)
	}
	for _, id := range []string{left.ID, sink.ID} {
		if all, err := c.Transactions(t.Context(), time.Now(), id); err != nil || len(all) != 1 || all[0].Open() {
			t.Errorf("%+v %v", all, err)
		}
	}
}

// lateYes is a terminal that calls the function before it answers a prompt with yes.
type lateYes func()

func (f lateYes) Read(p []byte) (int, error) {
	f()
	return copy(p, "y\n"), nil
}

// The producer restarts and opens a new transaction while the prompt shows the old one.
func TestAbortEndsOnlyTheConfirmedTransaction(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	openTransaction(t, c, "sink-1")
	var out strings.Builder
	env := &cli.Env{In: lateYes(func() { openTransaction(t, c, "sink-1") }), InTTY: true, Out: &out, Err: &out,
		Getenv: func(string) string { return "" }, Now: time.Now, CacheDir: t.TempDir()}
	if code := cli.Run(t.Context(), env, Tool, []string{"-b", sh.addrs[0], "txn", "abort", "sink-1"}); code != cli.ExitFailed {
		t.Errorf("exit code %d: %s", code, &out)
	}
	sh.in, sh.tty = "y\n", true
	if r := sh.run(t, "txn", "abort", "sink-1"); r.code != 0 {
		t.Errorf("cannot abort the new transaction: %+v", r)
	}
}

func TestTransactionArguments(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"txn", "list", "--hanging"}, cli.ExitOK, "no transactions open for longer than 1m"},
		{[]string{"txn", "list", "--hanging=-1s"}, cli.ExitUsage, "negative"},
		{[]string{"txn", "abort", ""}, cli.ExitUsage, "empty"},
	} {
		if r := sh.run(t, c.args...); r.code != c.code || !strings.Contains(r.out+r.err, c.want) {
			t.Errorf("%q: %+v", c.args, r)
		}
	}
}
