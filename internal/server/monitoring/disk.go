package monitoring

import (
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Disk wraps a file system and measures its syncs, which dominate the latency of a commit.
type Disk struct {
	vfs.FS
	dir   string // data directory
	syncs *prometheus.HistogramVec
}

// NewDisk returns a file system that measures the syncs of the files on another one.
func NewDisk(on vfs.FS, dir string) *Disk {
	return &Disk{FS: on, dir: dir, syncs: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: metricPrefix + "sync_seconds", Help: "time of one sync to disk: wal, metadata, topics (segments)",
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16),
	}, []string{"log"})}
}

// OpenFile opens a file whose syncs are recorded under the name of its directory below the data directory.
func (d *Disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	log := "other"
	if rest, err := filepath.Rel(d.dir, name); err == nil {
		if first, _, below := strings.Cut(filepath.ToSlash(rest), "/"); below {
			log = first
		}
	}
	return &measuredFile{File: f, syncs: d.syncs.WithLabelValues(log)}, nil
}

// measuredFile measures the syncs of one file.
type measuredFile struct {
	vfs.File
	syncs prometheus.Observer
}

// Sync implements vfs.File.
func (f *measuredFile) Sync() error {
	begin := time.Now()
	err := f.File.Sync()
	f.syncs.Observe(time.Since(begin).Seconds())
	return err
}

// SyncLatency returns the sync times of the node WAL. Times above the metric's highest bucket count as twice its bound.
func (d *Disk) SyncLatency() chronikapi.Latency {
	l := chronikapi.Latency{Name: chronikapi.LatencySync}
	metric, isMetric := d.syncs.WithLabelValues(datadir.WAL).(prometheus.Metric)
	var m dto.Metric
	if !isMetric || metric.Write(&m) != nil {
		return l
	}
	h := m.GetHistogram()
	add := func(upTo float64, count uint64) {
		if count > 0 {
			l.Buckets = append(l.Buckets, chronikapi.LatencyBucket{UpToUs: int64(upTo * 1e6), Count: int64(count)})
		}
	}
	last, counted := 0.0, uint64(0)
	for _, b := range h.GetBucket() {
		add(b.GetUpperBound(), b.GetCumulativeCount()-counted)
		last, counted = b.GetUpperBound(), b.GetCumulativeCount()
	}
	add(2*last, h.GetSampleCount()-counted)
	return l
}
