package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	// storePatience is how long an upload may fail, or wait for a transaction, before it is a finding.
	storePatience = time.Minute
	// backupAllowance is how long a backup waits for a partition (S16). The newest complete one is too old after two intervals more.
	backupAllowance = 10 * time.Minute
)

// judgeStore adds the findings about the store. Like those about mirrors, they leave the verdict alone: producers and consumers of local
// records do not need the store (S13), and a rolling restart may be the repair.
func (s *Status) judgeStore(f *Facts) {
	if f.Store != nil && f.Store.State != chronikapi.StoreNone {
		s.Store = f.Store.Summary()
		s.Findings = append(s.Findings, f.Store.Findings()...)
	}
}

// Findings returns what is wrong with the store, and a note about a running restore.
func (s *Store) Findings() []Finding {
	if s.State == chronikapi.StoreNone {
		return nil
	}
	all := s.refusals()
	usable := len(all) == 0
	all = append(all, s.misconfigured(), s.unequalRetention(), s.needsUpgrade(), s.lost(), s.damagedBackup(), s.damagedLastCopy(),
		s.uncheckedBackups(), s.filling(), s.restoring())
	if s.State == chronikapi.StoreReady && (s.Restore.Phase == "" || s.Restore.OnlyTopics > 0) { // a whole restore suspends uploads, backups and sweeps
		all = append(all, s.staleBackup(), s.incompleteBackup(), s.blocked(), s.skippedSweep())
		if usable { // otherwise the cause is reported
			all = append(all, s.failingUploads(), s.failedBackup(), s.stoppedSweep())
		}
	}
	all = slices.DeleteFunc(all, func(f Finding) bool { return f.Code == "" })
	for i := range all {
		all[i].Severity, all[i].Store = Healthy, true
	}
	return all
}

// refusals has one finding for each reason for which nodes cannot use the store.
func (s *Store) refusals() (all []Finding) {
	claim := cli.Ctl("store claim").With("--dry-run").String()
	foreign := "stop every other copy of this cluster, then: " + claim
	if s.State == chronikapi.StoreSettingUp { // a new cluster with the id of a lost one
		foreign = "set another store.url on every node, and restart them one by one"
	}
	denied := "correct the credentials or their rights; nodes read a changed store.credentials file by themselves"
	if !strings.HasPrefix(s.URL, "s3://") {
		denied = "let the nodes' user read and write the directory and all that is in it; uploads continue by themselves"
	}
	for _, kind := range []struct {
		access string
		code   Code
		next   string
	}{
		{chronikapi.AccessUnreachable, StoreUnreachable, "check the store and the network or mount; uploads continue by themselves"},
		{chronikapi.AccessDenied, StoreDenied, denied},
		{chronikapi.AccessFull, StoreFull, "raise the quota or enlarge the file system; uploads continue by themselves\n" +
			"or delete backups, which you choose from: chronikctl backup list"},
		{chronikapi.AccessNoBucket, StoreMissing, "mount the directory, create the bucket, or correct store.url"},
		{chronikapi.AccessNoConditions, StoreUnsupported, "use a server that supports If-Match on PUT, or a directory"},
		{chronikapi.AccessNoOwner, StoreNotOwned, "mount the directory, if it is one\nif the store was emptied or these disks were restored: " + claim},
		{chronikapi.AccessNotOwned, StoreNotOwned, foreign},
	} {
		ids := s.NodesWith(kind.access)
		if len(ids) > 0 {
			first := s.Nodes[slices.IndexFunc(s.Nodes, func(n chronikapi.StoreNode) bool { return n.ID == ids[0] })]
			all = append(all, Finding{Code: kind.code, Nodes: ids, Next: kind.next, Text: NodeList(ids) + " cannot use the store" + because(first.Error)})
		}
	}
	return all
}

func (s *Store) misconfigured() Finding {
	var ids, other []int32
	var parts, urls []string
	answering := 0
	for _, n := range s.Nodes {
		if n.Access == chronikapi.AccessSilent {
			continue
		}
		if answering++; n.URL != s.URL {
			ids = append(ids, n.ID)
		}
		if n.URL != s.URL && n.URL != "" {
			other, urls = append(other, n.ID), append(urls, n.URL)
		}
	}
	if len(ids) == 0 {
		return Finding{}
	}
	if none := s.NodesWith(chronikapi.AccessNoSection); len(none) > 0 {
		parts = append(parts, "there is no [store] section on "+NodeList(none))
	}
	next := "set the same [store] section on every node, and restart those that change, one by one"
	if urls = slices.Compact(urls); len(other) > 0 {
		parts = append(parts, fmt.Sprintf("store.url is %s on %s", some(urls), NodeList(other)))
	}
	if len(s.NodesWith(chronikapi.AccessNoSection)) > 0 && s.State == chronikapi.StoreReady {
		next += "\nto run without a store instead: " + cli.Ctl("store forget").With("--dry-run").String()
	}
	if len(other) == answering && len(urls) == 1 {
		next += "\nif the store has moved there: " + cli.Ctl("store claim").With("--dry-run").String()
	}
	return Finding{Code: StoreMisconfigured, Nodes: ids, Next: next,
		Text: fmt.Sprintf("the store is %s, but %s; partitions that are led there are neither uploaded nor read from it", s.URL, strings.Join(parts, ", and "))}
}

// unequalRetention names the nodes whose retention is shorter than the one that counts (S16).
func (s *Store) unequalRetention() Finding {
	var longest chronikapi.StoreNode
	for _, n := range s.Nodes {
		if n.RetentionMs > longest.RetentionMs {
			longest = n
		}
	}
	var ids []int32
	for _, n := range s.Nodes {
		if n.RetentionMs > 0 && n.RetentionMs < longest.RetentionMs {
			ids = append(ids, n.ID)
		}
	}
	if len(ids) == 0 {
		return Finding{}
	}
	return Finding{Code: StoreMisconfigured, Nodes: ids, Next: "set the same store.backup_retention on every node, and restart those that change, one by one",
		Text: fmt.Sprintf("store.backup_retention is %s on node %d, but shorter on %s; the longest counts", RoughSpan(longest.RetentionMs), longest.ID, NodeList(ids))}
}

func (s *Store) needsUpgrade() Finding {
	if s.State != chronikapi.StoreNeedsUpgrade {
		return Finding{}
	}
	return Finding{Code: StoreNeedsUpgrade, Text: fmt.Sprintf("a store is configured, but nothing is backed up before metadata.version %d", metadata.StoreVersion),
		Next: "when all nodes run the new release: " + cli.Ctl("cluster upgrade").With("--finalize").String()}
}

// andMore counts the problems after the first.
func andMore(n int, noun string) string {
	if n <= 1 {
		return ""
	}
	return "; and " + Plural(n-1, "more "+noun)
}

func (s *Store) lost() Finding {
	if len(s.Lost) == 0 {
		return Finding{}
	}
	l := s.Lost[max(0, slices.IndexFunc(s.Lost, func(l chronikapi.StoreLoss) bool { return l.Topic != "" }))]
	if l.Topic == "" {
		return Finding{Code: StoreObjectLost, Text: "stored records of a topic that this user may not describe are missing or damaged",
			Next: "chronikctl store status   (as a super user)"}
	}
	state := "damaged"
	if l.Missing {
		state = "missing"
	}
	return Finding{Code: StoreObjectLost, Text: fmt.Sprintf("consumers cannot read offsets %d to %d of %s: the object %s is %s%s", l.FirstOffset, l.LastOffset,
		PartitionName(l.Topic, l.Partition), l.Object, state, andMore(len(s.Lost), "range")),
		Next: "put the object back from a copy or an earlier version of the bucket; reads then continue by themselves\n" +
			"if it is gone for good, move the consumers past these offsets; to find other such objects: chronikctl backup verify"}
}

// filling estimates which disk tiered topics fill first while their records cannot be stored (S13).
func (s *Store) filling() Finding {
	outage := slices.ContainsFunc(s.Nodes, func(n chronikapi.StoreNode) bool { return n.Error != "" || n.Access == chronikapi.AccessNoSection }) ||
		len(s.lastingFailures()) > 0
	var first *chronikapi.StoreNode
	seconds := func(n *chronikapi.StoreNode) int64 { return n.RoomBytes / n.GrowthBytesPerSecond }
	for i := range s.Nodes {
		if n := &s.Nodes[i]; outage && n.RoomBytes > 0 && n.GrowthBytesPerSecond > 0 && (first == nil || seconds(n) < seconds(first)) {
			first = n
		}
	}
	if first == nil {
		return Finding{}
	}
	return Finding{Code: StoreDiskFilling, Nodes: []int32{first.ID},
		Text: fmt.Sprintf("while uploads fail, tiered topics grow by %s on node %d: in about %s its disk reaches min_free_bytes and it refuses records",
			MirrorRate(first.GrowthBytesPerSecond), first.ID, RoughSpan(seconds(first)*1000)),
		Next: "repair the store before then, or enlarge the disk; topic trim frees space without the store, and deletes records"}
}

func (s *Store) restoring() Finding {
	r := &s.Restore
	cause, who := r.Error, "producers and groups"
	if r.OnlyTopics > 0 {
		who = "the clients of " + cli.Plural(int(r.OnlyTopics), "topic")
	}
	switch {
	case r.Phase == "":
		return Finding{}
	case cause == "" && len(r.Failures) == 0:
		return Finding{Code: RestoreRunning, Text: who + " wait for the " + s.restoreProgress(), Next: "chronikctl backup restore   (follows it)"}
	case cause == "":
		f := r.Failures[0]
		cause = PartitionName(f.Topic, f.Partition) + ": " + f.Error + andMore(int(r.FailedPartitions), "partition")
	}
	return Finding{Code: RestoreFailed, Text: fmt.Sprintf("the restore of backup %d has failed, and %s wait: %s", r.Backup, who, cause),
		Next: "chronikctl backup restore   (tries again)\nchronikctl backup restore --skip-missing   (gives up lost records; if a topic is tiered, its log then starts after the loss)\n" +
			"chronikctl backup restore --cancel   (starting again with --skip-missing keeps the earlier records, if its plan says so; an old backup needs `backup keep` first)"}
}

func (s *Store) staleBackup() Finding {
	b := &s.Backups
	age := s.NowMs - max(b.NewestCompleteMs, b.ExpectedSinceMs)
	first := b.Newest == 0 && b.Error == "" && b.Running != 0 // it begins with the first topic, however old the store is
	if b.IntervalMs <= 0 || b.ExpectedSinceMs == 0 || first || age <= 2*b.IntervalMs+backupAllowance.Milliseconds() {
		return Finding{}
	}
	text := "there is no complete backup after " + RoughSpan(age)
	if b.NewestComplete != 0 {
		text = "the newest complete backup is " + RoughSpan(s.backupAgeMs()) + " old"
	}
	return Finding{Code: BackupStale, Text: text + ", although one is due every " + RoughSpan(b.IntervalMs), Next: "chronikctl backup now   (shows what it waits for)"}
}

func (s *Store) incompleteBackup() Finding {
	b := &s.Backups
	if b.Newest == b.NewestComplete {
		return Finding{}
	}
	text := fmt.Sprintf("the newest backup, %d, is incomplete, so groups may skip records after its restore", b.Newest)
	if len(b.Gaps) > 0 {
		text += fmt.Sprintf(" (%s: %s)", PartitionName(b.Gaps[0].Topic, b.Gaps[0].Partition), b.Gaps[0].Error)
	}
	next := "remove the cause, then: chronikctl backup now"
	if len(b.Gaps) > 0 && strings.Contains(b.Gaps[0].Error, chronikapi.LogDamaged) {
		next = "if chronikctl status still reports the damage, follow its advice\nthen: chronikctl backup now"
	}
	return Finding{Code: BackupIncomplete, Text: text, Next: next}
}

func (s *Store) damagedBackup() Finding {
	b := &s.Backups
	if b.Damaged == 0 {
		return Finding{}
	}
	verify := "chronikctl backup verify"
	if b.DamageNeedsReadAll {
		verify = "chronikctl backup verify --read-all"
	}
	return Finding{Code: BackupDamaged, Text: fmt.Sprintf("backup %d has damage that was not repaired, and later backups may share it: %s", b.Damaged, b.Damage),
		Next: verify + "   (uploads again what the disks have)\nput other objects back, or give up their records with topic trim\nthen: chronikctl backup now\nthen: " + verify}
}

func (s *Store) damagedLastCopy() Finding {
	number := s.Backups.DamagedLastCopy
	if number == 0 {
		return Finding{}
	}
	verify := cli.Ctl("backup verify", number).With("--read-all")
	return Finding{
		Code: BackupDamaged,
		Text: fmt.Sprintf("backup %d is damaged, and has deleted topics that no later intact backup has", number),
		Next: fmt.Sprintf("%s   (shows the damage; repeat it after putting objects back)\n", verify) +
			"to save what is intact, restore the topics with --skip-missing: chronikctl backup restore --help\n" +
			fmt.Sprintf("when they are restored or not needed: %s", cli.Ctl("backup delete", number).With("--dry-run")),
	}
}

func (s *Store) failedBackup() Finding {
	if s.Backups.Error == "" {
		return Finding{}
	}
	return Finding{Code: BackupFailed, Text: "the last backup has failed" + because(s.Backups.Error), Next: "remove the cause, then: chronikctl backup now"}
}

func (s *Store) blocked() Finding {
	long := slices.DeleteFunc(slices.Clone(s.Blocked), func(b chronikapi.StoreBlocked) bool { return b.ForMs < storePatience.Milliseconds() })
	if len(long) == 0 {
		return Finding{}
	}
	b := long[0]
	text := fmt.Sprintf("the upload of %s has been waiting for %s for an open transaction", PartitionName(b.Topic, b.Partition), RoughSpan(b.ForMs))
	next := "chronikctl store status   (as a super user)"
	if b.Topic != "" {
		text += fmt.Sprintf(" of producer %d at offset %d", b.ProducerID, b.Offset)
		next = "if its producer has stopped: " + cli.Ctl("txn abort").With("--producer", b.ProducerID).With("--dry-run").String()
	}
	return Finding{Code: StoreUploadBlocked, Text: text + andMore(len(long), "partition"), Next: next}
}

func (s *Store) lastingFailures() []chronikapi.StoreFailure {
	return slices.DeleteFunc(slices.Clone(s.Failing), func(f chronikapi.StoreFailure) bool { return f.ForMs < storePatience.Milliseconds() })
}

func (s *Store) failingUploads() Finding {
	long := s.lastingFailures()
	if len(long) == 0 || len(s.NodesWith(chronikapi.AccessOtherURL)) > 0 {
		return Finding{}
	}
	f := long[0]
	if f.OnlyCopy {
		return stoppedRetention(f)
	}
	next := "remove the cause; uploads continue by themselves"
	if strings.Contains(f.Error, chronikapi.LogDamaged) {
		next = "follow the advice of chronikctl status on the damage; the upload then continues by itself"
	}
	return Finding{Code: StoreUploadFailing, Next: next,
		Text: fmt.Sprintf("the upload of %s has been failing for %s: %s", PartitionName(f.Topic, f.Partition), RoughSpan(f.ForMs), f.Error)}
}

// stoppedRetention is the finding about a partition whose disks have the rest of a lost object (S7).
func stoppedRetention(f chronikapi.StoreFailure) Finding {
	other := "or rebuild the manifest: " + cli.Ctl("store claim").With("--dry-run").String()
	if offset := f.OnDiskFrom; offset > 0 {
		trim := cli.Ctl("topic trim", fmt.Sprintf("%s:%d", f.Topic, f.Partition)).With("--before", offset).With("--dry-run")
		other = fmt.Sprintf("or give up all records before offset %d, also the intact ones: %s", offset, trim)
	}
	return Finding{Code: StoreUploadFailing, Next: "put the object back; the next retention check finds it\n" + other,
		Text: fmt.Sprintf("local retention of %s has been stopped for %s: %s", PartitionName(f.Topic, f.Partition), RoughSpan(f.ForMs),
			strings.TrimPrefix(f.Error, "local retention has stopped: "))}
}

func (s *Store) stoppedSweep() Finding {
	if s.Sweep.Error == "" {
		return Finding{}
	}
	return Finding{Code: StoreSweepStopped, Text: "the sweep has stopped, so the store only grows" + because(s.Sweep.Error),
		Next: "remove the cause; the sweep tries again by itself. To find damaged objects: chronikctl backup verify"}
}

func (s *Store) skippedSweep() Finding {
	if s.Sweep.Skipped == 0 {
		return Finding{}
	}
	return Finding{Code: StoreSweepSkipped, Next: "the log of the controller at that time lists them; to find damaged objects: chronikctl backup verify",
		Text: fmt.Sprintf("the last sweep has deleted nothing in %d of the store's topics and partitions%s", s.Sweep.Skipped, because(s.Sweep.Reason))}
}
