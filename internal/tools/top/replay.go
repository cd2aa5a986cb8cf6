package top

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// A recording contains one JSON object per line: a header, then the inputs in the order of their arrival. In version 1, status and topics
// were in the same input, and an empty list of topics was null. Before version 3, sizes of topics were missing.
const (
	recordingFormat  = "chronik-top"
	recordingVersion = 3
	maxRecordedLine  = 2 * chronikapi.MaxImageBytes // an image grows by a third in base64
)

// recordTo writes all inputs to a file and forwards them. The returned channel is closed after inputs is.
func recordTo(w io.Writer, target string, inputs <-chan Input, onError func(error)) <-chan Input {
	out := make(chan Input, inputBound)
	go func() {
		defer close(out)
		bw := bufio.NewWriter(w)
		enc := json.NewEncoder(bw)
		failed := enc.Encode(Input{Header: &FileHeader{recordingFormat, recordingVersion, target}})
		var changes recordedChanges
		for in := range inputs {
			if failed == nil {
				if failed = enc.Encode(changes.of(in)); failed == nil {
					failed = bw.Flush()
				}
				if failed != nil {
					onError(fmt.Errorf("write recording: %w", failed))
				}
			}
			out <- in
		}
	}()
	return out
}

// recordedChanges omits from a recording what is large and the same as before.
type recordedChanges struct {
	partitions []health.Partition
	topics     map[string]TopicGauge
}

// of returns an input without what the collector already knows from the previous ones.
func (r *recordedChanges) of(in Input) Input {
	if in.Gauges == nil {
		return in
	}
	g := *in.Gauges
	if g.Partitions != nil {
		if reflect.DeepEqual(g.Partitions, r.partitions) {
			g.Partitions = nil
		} else {
			r.partitions = g.Partitions
		}
	}
	if g.Topics != nil {
		before := r.topics
		r.topics = make(map[string]TopicGauge, len(g.Topics))
		g.Topics = slices.Clone(g.Topics)
		for i := range g.Topics {
			t := &g.Topics[i]
			r.topics[t.Name] = *t
			if old, ok := before[t.Name]; ok && slices.Equal(old.Extents, t.Extents) && slices.Equal(old.Sizes, t.Sizes) {
				t.Extents, t.Sizes = nil, nil
			}
		}
	}
	in.Gauges = &g
	return in
}

// readRecording checks the header and returns a function that returns the next input, or io.EOF at the end.
func readRecording(r io.Reader) (FileHeader, func() (Input, error), error) {
	sc := bufio.NewScanner(r)
	sc.Buffer(make([]byte, 64<<10), maxRecordedLine)
	line, version, unfinished := 0, 0, false
	sc.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n, text, err := bufio.ScanLines(data, atEOF)
		unfinished = n > 0 && data[n-1] != '\n'
		return n, text, err
	})
	next := func() (Input, error) {
		line++
		if !sc.Scan() {
			if err := sc.Err(); err != nil {
				return Input{}, fmt.Errorf("read recording line %d: %w", line, err)
			}
			return Input{}, io.EOF
		}
		var in Input
		text := sc.Bytes()
		if line == 1 {
			var err error
			if text, err = textfile.Decode(text); err != nil {
				return Input{}, fmt.Errorf("read recording: %w", err)
			}
		}
		if err := json.Unmarshal(text, &in); err != nil {
			if unfinished { // the recorder was killed, or is still writing
				return Input{}, io.EOF
			}
			return Input{}, fmt.Errorf("read recording line %d: %w", line, err)
		}
		if version == 1 && in.Gauges != nil && in.Gauges.Topics == nil {
			in.Gauges.Topics = []TopicGauge{}
		}
		if version < 3 && in.Gauges != nil {
			for i := range in.Gauges.Topics {
				in.Gauges.Topics[i].Bytes = -1
			}
		}
		return in, nil
	}
	first, err := next()
	if errors.Is(err, textfile.ErrEncoding) {
		return FileHeader{}, nil, err
	}
	if err != nil || first.Header == nil || first.Header.Format != recordingFormat {
		return FileHeader{}, nil, cli.Failf("this is not a chronik-top recording")
	}
	if first.Header.Version < 1 || first.Header.Version > recordingVersion {
		return FileHeader{}, nil, cli.Failf("this recording has version %d; this build reads up to %d", first.Header.Version, recordingVersion)
	}
	version = first.Header.Version
	return *first.Header, next, nil
}

// replay sends the inputs of a recording with their original pauses divided by speed. It returns at the end of the recording.
func replay(ctx context.Context, next func() (Input, error), speed float64, inputs chan<- Input) error {
	var last time.Time
	for {
		in, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if wait := in.At.Sub(last); !last.IsZero() && wait > 0 && speed > 0 {
			if pause.For(ctx, time.Duration(float64(wait)/speed)) != nil {
				return ctx.Err()
			}
		}
		last = in.At
		select {
		case inputs <- in:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// openRecording opens a file for --replay.
func openRecording(path string) (*os.File, FileHeader, func() (Input, error), error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, FileHeader{}, nil, cli.Failf("open recording: %v", err)
	}
	h, next, err := readRecording(f)
	if err != nil {
		f.Close()
		return nil, h, nil, err
	}
	return f, h, next, nil
}

// speedFlag is the value of --speed: a factor such as 10 or 10x.
type speedFlag float64

func (s *speedFlag) String() string { return fmt.Sprint(float64(*s)) }

func (s *speedFlag) Type() string { return "float64" }

func (s *speedFlag) Set(text string) error {
	v, err := strconv.ParseFloat(strings.TrimSuffix(text, "x"), 64)
	*s = speedFlag(v)
	return err
}
