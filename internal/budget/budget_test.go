package budget

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestNewcomersAreRefusedBeforeExistingUsers(t *testing.T) {
	var log strings.Builder
	b := New(Groups, 1000, slog.New(slog.NewTextHandler(&log, nil)))
	b.Charge("old", 900)
	if !b.Admit("new", 100) || b.Admit("new", 101) {
		t.Error("a newcomer does not get exactly the rest")
	}
	if !b.AdmitGrowth("old", 350) || b.AdmitGrowth("old", 351) {
		t.Error("an existing user does not get a quarter more")
	}
	b.Charge("stored", 5000)
	if !b.AdmitGrowth("old", 0) || !b.AdmitGrowth("old", -1) {
		t.Error("a change that takes nothing is refused")
	}
	if u := b.Usage(); u.UsedBytes != 5900 || u.Refused != 2 || strings.Count(log.String(), "budget is full") != 1 {
		t.Errorf("%+v, log %s", u, &log)
	}
}

func TestFamilies(t *testing.T) {
	for name, want := range map[string]string{
		"billing":                      "billing",
		"cache-17":                     "cache-*",
		"cache17":                      "cache*",
		"sink-3-44":                    "sink-*",
		"app-ab3e4567-e89b-12d3":       "app-*",
		"ab3e4567-e89b-12d3":           "*",
		"orders-v2":                    "orders-v*",
		"x" + strings.Repeat("é", 100): "x" + strings.Repeat("é", 31) + "*",
	} {
		if got := familyOf(name).String(); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestAFloodIsFoundAmongManySmallOwners(t *testing.T) {
	b := New(Groups, 100_000, nil)
	letters := strings.NewReplacer("0", "g", "1", "h", "2", "i", "3", "j", "4", "k", "5", "l", "6", "m", "7", "n", "8", "o", "9", "p")
	for i := range 10 * maxFamilies {
		b.Charge(letters.Replace(fmt.Sprint(i)), 5)
		b.Charge(fmt.Sprint("cache-", i), 5)
	}
	got := b.Usage().Owners
	if len(got) != MaxOwners || got[0] != (Owner{Name: "cache-", Prefix: true, Bytes: 50 * maxFamilies}) || len(b.owners.bytes) > maxFamilies {
		t.Errorf("%+v of %d", got, len(b.owners.bytes))
	}
}

func TestSmallOwnersKeepTheirReserveAfterAFailover(t *testing.T) {
	b := New(TransactionalIDs, 10_000, nil)
	b.Charge("sink-1", 13_000)
	b.Loaded(13_000)
	if b.AdmitFairly("sink-2", 10) || !b.AdmitFairly("billing", 1000) || b.AdmitFairly("billing", 1001) {
		t.Error("a small owner does not get exactly a tenth above the loaded state")
	}
}
