package records

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// maxLineBytes is the length of the longest line of input.
const maxLineBytes = 64 << 20

var (
	// lineFormat matches the formats in which a record is one line of text.
	lineFormat = regexp.MustCompile(`^(?:[^%\\\n{]|\\[tr\\]|%%|%[kvtpodxye](?:\{(?:hex|base64|ascii|number)\})?)*(?:\\n|\n)$`)
	// jsonFormat matches the formats that begin with a JSON value.
	jsonFormat = regexp.MustCompile(`^%[kv]\{json\}`)
)

// input reads the records of produce. It takes lines as editors save them, and all other formats byte for byte.
type input struct {
	app        *cli.App
	o          *produceOptions
	in         *bufio.Reader
	reader     *kgo.RecordReader
	lines      bool
	n          int // lines or records read
	crlf       bool
	line       []byte
	object     *object // the last JSON line
	sawDecoded bool    // a JSON line had decoded fields
	// lineReader reads line for reader, which would allocate a buffer for each record otherwise.
	lineReader *bufio.Reader
}

func newInput(app *cli.App, o *produceOptions) (*input, error) {
	p := &input{app: app, o: o, in: bufio.NewReaderSize(app.In, 64<<10), lines: lineFormat.MatchString(o.format), lineReader: bufio.NewReader(nil)}
	if o.jsonl() {
		return p, nil
	}
	var from io.Reader = p.in
	if !p.lines && (strings.HasSuffix(o.format, `\n`) || strings.HasSuffix(o.format, "\n")) {
		from = &endedLines{r: from}
	}
	var err error
	if p.reader, err = kgo.NewRecordReader(from, o.format); err != nil {
		return nil, cli.Usagef("-f %q: %v", o.format, err)
	}
	return p, nil
}

// next returns the next record, or io.EOF.
func (p *input) next() (*kgo.Record, error) {
	if p.o.jsonl() {
		return p.nextJSON()
	}
	read := p.nextRecord
	if p.lines {
		read = p.nextLine
	}
	r, err := read()
	if err == nil && r.Value == nil && strings.Contains(p.o.format, "%v") {
		r.Value = []byte{} // null would delete the key
	}
	return r, err
}

func (p *input) nextRecord() (*kgo.Record, error) {
	if p.n++; p.n == 1 && !p.o.raw {
		p.checkMark()
	}
	r, err := p.reader.ReadRecord()
	if err != nil && (!errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return nil, fmt.Errorf("read record %d: input does not fit the format: %v", p.n, err)
	}
	return r, err
}

// checkMark drops a byte order mark before JSON. In other formats it may be data, so it is only reported.
func (p *input) checkMark() {
	if first, _ := p.in.Peek(1); len(first) == 0 || first[0] < 0xef { // do not wait for more than a short record
		return
	}
	head, _ := p.in.Peek(len(textfile.Mark)) // an error returns with the next read
	switch {
	case string(head) == textfile.Mark && jsonFormat.MatchString(p.o.format):
		_, _ = p.in.Discard(len(head)) // they are buffered
	case string(head) == textfile.Mark:
		p.app.Hintf("▲ the input begins with a byte order mark, which becomes part of the first record")
	case textfile.WideEncoding(head) != "":
		p.app.Hintf("▲ the input begins like UTF-16; it is sent as it is")
	}
}

func (p *input) nextLine() (*kgo.Record, error) {
	for {
		if err := p.readLine(); err != nil {
			return nil, err
		}
		p.lineReader.Reset(bytes.NewReader(p.line))
		p.reader.SetReader(p.lineReader)
		r, err := p.reader.ReadRecord()
		switch {
		case err == nil:
			return r, nil
		case len(bytes.TrimSpace(p.line)) == 0:
			continue
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			err = errors.New("a delimiter is missing")
		}
		return nil, fmt.Errorf("read line %d: input does not fit the format %s: %v", p.n, cli.Quote(p.o.format), err)
	}
}

// readLine reads the next line, and makes it end in a newline.
func (p *input) readLine() error {
	p.n++
	p.line = p.line[:0]
	for {
		part, err := p.in.ReadSlice('\n')
		switch p.line = append(p.line, part...); {
		case len(p.line) > maxLineBytes:
			return fmt.Errorf("read line %d: it is longer than %s", p.n, cli.Bytes(maxLineBytes))
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && !errors.Is(err, io.EOF):
			return fmt.Errorf("read line %d: %w", p.n, err)
		}
		break
	}
	if p.n == 1 && !p.o.raw && !p.o.jsonl() {
		if err := p.checkFirstLine(); err != nil {
			return err
		}
	}
	if len(p.line) == 0 {
		return io.EOF
	}
	p.line = bytes.TrimSuffix(p.line, []byte("\n"))
	if p.crlf {
		p.line = bytes.TrimSuffix(p.line, []byte("\r"))
	}
	p.line = append(p.line, '\n')
	return nil
}

// checkFirstLine tells from the first line how the file was saved. If that line is not text, all lines are taken as they are.
func (p *input) checkFirstLine() error {
	if name := textfile.WideEncoding(p.line); name != "" && p.isWideText(name) {
		return fmt.Errorf("read line 1: the input is %s: %w, or send its bytes with --raw", name, textfile.ErrEncoding)
	}
	text, crlf := bytes.CutSuffix(bytes.TrimPrefix(p.line, []byte(textfile.Mark)), []byte("\r\n"))
	if !utf8.Valid(text) || bytes.ContainsFunc(text, func(r rune) bool { return r != '\t' && r != '\n' && unicode.IsControl(r) }) {
		return nil
	}
	p.line = bytes.TrimPrefix(p.line, []byte(textfile.Mark))
	if consumedLine.Match(p.line) {
		p.app.Hintf("▲ the input looks like the output of consume -o jsonl, but each line becomes a value; -f jsonl writes the original records")
	}
	if p.crlf = crlf && !strings.HasSuffix(p.o.format, `\r\n`) && !strings.HasSuffix(p.o.format, "\r\n"); p.crlf {
		p.app.Hintf("lines end in CR LF, and the CR is dropped; --raw keeps it")
	}
	return nil
}

// isWideText reports whether the first line, which begins like UTF-16 or UTF-32, continues as such text. Binary records do not.
func (p *input) isWideText(name string) bool {
	width, line := 2, bytes.Clone(p.line)
	if name == "UTF-32" {
		width = 4
	}
	var order binary.ByteOrder = binary.LittleEndian
	if line[0] == 0 || line[0] == 0xfe {
		order = binary.BigEndian
	}
	rest, _ := p.in.Peek((width - len(line)%width) % width) // of the newline; an error returns with the next read
	if line = append(line, rest...); len(line)%width != 0 {
		return false
	}
	for ; len(line) > 0; line = line[width:] {
		r := rune(order.Uint16(line))
		if width == 4 {
			r = rune(order.Uint32(line))
		}
		if r < 0 || r > unicode.MaxRune || unicode.IsControl(r) && !unicode.IsSpace(r) {
			return false
		}
	}
	return true
}

// endedLines appends a newline, which the format expects, if the last line has none.
type endedLines struct {
	r     io.Reader
	last  byte
	any   bool
	ended bool
}

func (e *endedLines) Read(b []byte) (int, error) {
	if e.ended {
		return 0, io.EOF
	}
	n, err := e.r.Read(b)
	if n > 0 {
		e.any, e.last = true, b[n-1]
	}
	if errors.Is(err, io.EOF) {
		if n > 0 {
			return n, nil // the next call returns the error
		}
		e.ended = true
		if e.any && e.last != '\n' && len(b) > 0 {
			b[0] = '\n'
			return 1, nil
		}
	}
	return n, err
}
