package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const minuteMs = 60_000

func soundStore() *Store {
	const url, now = "s3://acme/chronik", 10_000 * minuteMs
	return &Store{chronikapi.StoreStatus{State: chronikapi.StoreReady, URL: url, NowMs: now, StoredBytes: 142 << 40 / 10, WaitingBytes: 310 << 20,
		Backups: chronikapi.StoreBackups{IntervalMs: 15 * minuteMs, ExpectedSinceMs: 1, Newest: 7, NewestComplete: 7, NewestCompleteMs: now - 6*minuteMs},
		Nodes: []chronikapi.StoreNode{{ID: 1, Access: chronikapi.AccessOK, URL: url, RoomBytes: 3600 << 20, GrowthBytesPerSecond: 1 << 20},
			{ID: 2, Access: chronikapi.AccessOK, URL: url, RoomBytes: 600 << 20, GrowthBytesPerSecond: 1 << 20}}}}
}

func TestStoreHeadline(t *testing.T) {
	s := soundStore()
	if got := s.Headline(); got != "14.2 TiB stored, 310 MiB waiting. Newest complete backup: 6 min ago." {
		t.Error(got)
	}
	s.WaitingBytes, s.Backups.NewestComplete = -1, 0
	if got := s.Headline(); got != "14.2 TiB stored, an unknown amount waiting. No complete backup yet." {
		t.Error(got)
	}
}

func TestStoreFindings(t *testing.T) {
	refuse := func(access string) func(*Store) {
		return func(s *Store) { s.Nodes[0].Access, s.Nodes[0].Error, s.Backups.Error = access, "because", "because" }
	}
	failure := []chronikapi.StoreFailure{{Topic: "orders", Partition: 2, Error: "no space", ForMs: 2 * minuteMs}}
	held := func(from int64) func(*Store) {
		return func(s *Store) {
			s.Failing = []chronikapi.StoreFailure{{Topic: "orders", Partition: 2, Error: "lost", ForMs: minuteMs, OnlyCopy: true, OnDiskFrom: from}}
		}
	}
	for _, c := range []struct {
		codes, text string
		change      func(*Store)
	}{
		{"", "", func(*Store) {}},
		{"", "", func(s *Store) { s.Nodes[1] = chronikapi.StoreNode{ID: 2, Access: chronikapi.AccessSilent} }},
		{"store-unreachable store-disk-filling", "on node 2: in about 10 min", refuse(chronikapi.AccessUnreachable)},
		{"store-denied store-disk-filling", "node 1 cannot use the store: because", refuse(chronikapi.AccessDenied)},
		{"store-denied store-disk-filling", "correct the credentials", refuse(chronikapi.AccessDenied)},
		{"store-denied", "read and write the directory", func(s *Store) {
			s.URL, s.Nodes = "/mnt/backup", []chronikapi.StoreNode{{ID: 1, Access: chronikapi.AccessDenied, URL: "/mnt/backup"}}
		}},
		{"store-missing store-disk-filling", "mount", refuse(chronikapi.AccessNoBucket)},
		{"store-unsupported store-disk-filling", "If-Match", refuse(chronikapi.AccessNoConditions)},
		{"store-not-owned store-disk-filling", "store claim --dry-run", refuse(chronikapi.AccessNotOwned)},
		{"store-not-owned", "another store.url", func(s *Store) {
			s.State, s.Nodes = chronikapi.StoreSettingUp, []chronikapi.StoreNode{{ID: 1, Access: chronikapi.AccessNotOwned, URL: s.URL}}
		}},
		{"store-misconfigured", "store.url is /b on node 2", func(s *Store) { s.Nodes[1].URL = "/b" }},
		{"store-misconfigured", "store claim", func(s *Store) { s.URL = "/old" }},
		{"store-misconfigured store-disk-filling", "no [store] section on node 2", func(s *Store) { s.Nodes[1] = chronikapi.StoreNode{ID: 2, Access: chronikapi.AccessNoSection} }},
		{"store-misconfigured", "store forget --dry-run", func(s *Store) { s.Nodes = []chronikapi.StoreNode{{ID: 1, Access: chronikapi.AccessNoSection}} }},
		{"store-misconfigured", "is 2 min on node 1, but shorter on node 2", func(s *Store) { s.Nodes[0].RetentionMs, s.Nodes[1].RetentionMs = 2*minuteMs, minuteMs }},
		{"", "", func(s *Store) { s.Nodes[0].RetentionMs = minuteMs }},
		{"store-full store-disk-filling", "raise the quota", refuse(chronikapi.AccessFull)},
		{"store-needs-upgrade", "--finalize", func(s *Store) { s.State = chronikapi.StoreNeedsUpgrade }},
		{"backup-stale", "41 min old", func(s *Store) { s.Backups.NewestCompleteMs = s.NowMs - 41*minuteMs }},
		{"", "", func(s *Store) { s.Backups.NewestCompleteMs, s.Backups.IntervalMs = 1, 0 }},
		{"", "", func(s *Store) { s.Backups = chronikapi.StoreBackups{IntervalMs: minuteMs} }},
		{"", "", func(s *Store) {
			s.Backups = chronikapi.StoreBackups{IntervalMs: minuteMs, ExpectedSinceMs: 1, Running: 1}
		}},
		{"backup-incomplete", "orders-2: no space", func(s *Store) { s.Backups.Newest, s.Backups.Gaps = 8, failure }},
		{"backup-damaged", "verify --read-all", func(s *Store) { s.Backups.Damaged, s.Backups.DamageNeedsReadAll = 7, true }},
		{"backup-incomplete", "still reports the damage", func(s *Store) {
			s.Backups.Newest = 8
			s.Backups.Gaps = []chronikapi.StoreFailure{{Topic: "orders", Error: chronikapi.LogDamaged}}
		}},
		{"store-disk-filling store-upload-failing", "status on the damage", func(s *Store) {
			s.Failing = []chronikapi.StoreFailure{{Topic: "orders", Error: chronikapi.LogDamaged, ForMs: minuteMs}}
		}},
		{"backup-failed", "because", func(s *Store) { s.Backups.Error = "because" }},
		{"store-disk-filling store-upload-failing", "orders-2 has been failing for 2 min", func(s *Store) { s.Failing = failure }},
		{"store-disk-filling store-upload-failing", "chronikctl topic trim orders:2 --before 10 --dry-run", held(10)},
		{"store-disk-filling store-upload-failing", "chronikctl store claim --dry-run", held(0)},
		{"", "", func(s *Store) { s.Blocked = []chronikapi.StoreBlocked{{Topic: "orders", ForMs: 1000}} }},
		{"store-upload-blocked", "txn abort --producer 47", func(s *Store) {
			s.Blocked = []chronikapi.StoreBlocked{{Topic: "orders", ProducerID: 47, ForMs: minuteMs}}
		}},
		{"store-object-lost", "offsets 10 to 19 of orders-0: the object x is missing", func(s *Store) {
			s.Lost = []chronikapi.StoreLoss{{}, {Topic: "orders", FirstOffset: 10, LastOffset: 19, Missing: true, Object: "x"}}
		}},
		{"store-sweep-skipped store-sweep-stopped", "because", func(s *Store) { s.Sweep = chronikapi.StoreSweep{Skipped: 1, Error: "because"} }},
		{"restore-running", "3 of 9 partitions", func(s *Store) {
			s.Restore, s.Backups.NewestCompleteMs = chronikapi.StoreRestore{Phase: "records", Partitions: 9, FilledPartitions: 3}, 1
		}},
		{"restore-running", "the clients of 2 topics wait for the restore from backup 7", func(s *Store) {
			s.Restore = chronikapi.StoreRestore{Phase: "records", Backup: 7, OnlyTopics: 2}
		}},
		{"restore-failed", "orders-2: no space", func(s *Store) {
			s.Restore = chronikapi.StoreRestore{Phase: "records", FailedPartitions: 1, Failures: failure}
		}},
	} {
		s := soundStore()
		c.change(s)
		var codes []string
		text := ""
		for _, f := range s.Findings() {
			codes, text = append(codes, string(f.Code)), text+f.Text+"\n"+f.Next+"\n"
			if f.Severity != Healthy || f.Next == "" || f.NeedsAction() == (f.Code == RestoreRunning) {
				t.Errorf("%+v", f)
			}
		}
		if strings.Join(codes, " ") != c.codes || !strings.Contains(text, c.text) {
			t.Errorf("want %q with %q, got %v:\n%s", c.codes, c.text, codes, text)
		}
	}
}

func TestHeadlineNamesDamage(t *testing.T) {
	for damaged, want := range map[int64]string{7: "ago, but it is damaged.", 8: "ago, but it may be damaged."} {
		s := soundStore()
		s.Backups.Damaged = damaged
		if got := s.Headline(); !strings.HasSuffix(got, want) {
			t.Errorf("damage in backup %d: %s", damaged, got)
		}
	}
}
