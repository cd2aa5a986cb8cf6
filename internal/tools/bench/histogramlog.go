package bench

import (
	"bytes"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// histogramLog contains the histogram of every interval in HdrHistogram's log format, which its tools can plot and merge. Values are in
// nanoseconds. A nil log ignores everything.
type histogramLog struct {
	text   bytes.Buffer
	writer *hdrhistogram.HistogramLogWriter
	begin  time.Time
}

// newHistogramLog returns a log whose intervals are relative to begin. Writing to memory cannot fail.
func newHistogramLog(begin time.Time) *histogramLog {
	l := &histogramLog{begin: begin}
	l.writer = hdrhistogram.NewHistogramLogWriter(&l.text)
	_ = l.writer.OutputLogFormatVersion()
	_ = l.writer.OutputStartTime(begin.UnixMilli())
	_ = l.writer.OutputBaseTime(begin.UnixMilli())
	l.writer.SetBaseTime(begin.UnixMilli())
	_ = l.writer.OutputLegend()
	return l
}

// add adds the histogram of an interval. It does not change it otherwise.
func (l *histogramLog) add(h *hdrhistogram.Histogram, from, to time.Duration) {
	if l == nil {
		return
	}
	h.SetStartTimeMs(l.begin.Add(from).UnixMilli())
	h.SetEndTimeMs(l.begin.Add(to).UnixMilli())
	_ = l.writer.OutputIntervalHistogram(h)
}

func (l *histogramLog) bytes() []byte {
	if l == nil {
		return nil
	}
	return l.text.Bytes()
}
