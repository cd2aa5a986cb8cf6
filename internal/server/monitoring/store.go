package monitoring

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/status"
)

var (
	descStoreUsable         = describe("store_usable", "1 if this node can read the store, and its cluster owns it")
	descStoreUploaded       = describe("store_uploaded_bytes_total", "bytes of chunks that this node has uploaded")
	descStoreChunks         = describe("store_uploaded_chunks_total", "chunks that this node has uploaded")
	descStoreUploadFailures = describe("store_upload_failures_total", "uploads that have failed, and are retried")
	descStoreWaiting        = describe("store_waiting_bytes", "bytes of the partitions led here that are still to be uploaded")
	descStoreBlocked        = describe("store_blocked_partitions", "partitions led here whose upload waits for a transaction")
	descStoreFailing        = describe("store_failing_partitions", "partitions led here whose last upload has failed")
	descStoreDownloads      = describe("store_downloads_total", "requests with which this node has read tiered topics")
	descStoreDownloaded     = describe("store_downloaded_bytes_total", "bytes of those requests")
	descStoreReadFailures   = describe("store_read_failures_total", "reads from the store that have failed")
	descStoreReadMemory     = describe("store_read_cache_bytes", "memory held by reads from the store")
	descStoreLost           = describe("store_lost_ranges", "ranges of offsets whose object is missing or damaged; alert if above 0")
	descStoreStored         = describe("store_stored_bytes", "bytes of the records that the store has of all partitions")
	descStoreSwept          = describe("store_swept_bytes_total", "bytes that the sweeps of this node have deleted")
	descStoreSweepFailures  = describe("store_sweep_failures_total", "sweeps of this node that have stopped with an error")
	descStoreSweepAge       = describe("store_sweep_age_seconds", "age of the last completed sweep")
	descBackups             = describe("backups_total", "backups that this node has taken as the controller", "result")
	descBackupAge           = describe("backup_age_seconds", "age of the newest complete backup")
	descRestore             = describe("restore_partitions", "partitions of the running restore", "state")
)

// collectStore reports a node's latest sample, so it waits for neither the store nor the disk. r is nil without a store.
func collectStore(ch chan<- prometheus.Metric, r *status.Report, im *metadata.Image, now time.Time) {
	if r == nil {
		return
	}
	counter := func(d *prometheus.Desc, n int64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), labels...)
	}
	if r.Node.Access != chronikapi.AccessUnknown {
		ch <- prometheus.MustNewConstMetric(descStoreUsable, prometheus.GaugeValue, oneIf(r.Node.Access == chronikapi.AccessOK))
	}
	c, d := &r.Counts, &r.Duties
	counter(descStoreUploaded, c.Uploads.Bytes)
	counter(descStoreChunks, c.Uploads.Chunks)
	counter(descStoreUploadFailures, c.Uploads.Failures)
	counter(descStoreDownloads, c.Downloads)
	counter(descStoreDownloaded, c.DownloadedBytes)
	counter(descStoreReadFailures, c.FailedReads)
	counter(descStoreSwept, d.SweptBytes)
	counter(descStoreSweepFailures, d.FailedSweeps)
	counter(descBackups, d.CompleteBackups, "complete")
	counter(descBackups, d.IncompleteBackups, "incomplete")
	counter(descBackups, d.FailedBackups, "failed")
	storeGauge(ch, descStoreWaiting, c.WaitingBytes)
	storeGauge(ch, descStoreBlocked, c.BlockedPartitions)
	storeGauge(ch, descStoreFailing, c.FailingPartitions)
	storeGauge(ch, descStoreReadMemory, c.ReadsMemBytes)
	storeGauge(ch, descStoreLost, int64(len(r.Lost)))
	if d.Controller && im.Store() != nil {
		collectStored(ch, im, now)
	}
}

// collectStored reports what the metadata says about the store.
func collectStored(ch chan<- prometheus.Metric, im *metadata.Image, now time.Time) {
	var stored int64
	for h := range im.Heads() {
		stored += h.Bytes
	}
	storeGauge(ch, descStoreStored, stored)
	if b := im.NewestCompleteBackup(); b != nil {
		storeGauge(ch, descBackupAge, max(0, now.UnixMilli()-b.TimestampMs)/1000)
	}
	if ms := im.LastSweep().TimestampMs; ms > 0 {
		storeGauge(ch, descStoreSweepAge, max(0, now.UnixMilli()-ms)/1000)
	}
	if im.Restore() != nil {
		p := im.RestoreProgress()
		storeGauge(ch, descRestore, int64(p.Filling), "filling")
		storeGauge(ch, descRestore, int64(p.Filled), "filled")
		storeGauge(ch, descRestore, int64(p.Failed), "failed")
	}
}

func storeGauge(ch chan<- prometheus.Metric, d *prometheus.Desc, n int64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), labels...)
}
