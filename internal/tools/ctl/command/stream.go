package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// ListStream writes a JSON document with a list of items as they arrive. The document is valid after Close, whenever that is called.
type ListStream struct {
	W     io.Writer
	Kind  string
	JSONL bool
	open  bool
	n     int
}

// Item writes one item.
func (s *ListStream) Item(v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	line := cli.InertJSON(b.Bytes())
	if s.JSONL {
		_, err := s.W.Write(line)
		return err
	}
	lead := ",\n    "
	if s.n == 0 {
		lead = "\n    "
	}
	if err := s.begin(); err != nil {
		return err
	}
	s.n++
	_, err := fmt.Fprintf(s.W, "%s%s", lead, bytes.TrimRight(line, "\n"))
	return err
}

func (s *ListStream) begin() error {
	if s.open || s.JSONL {
		return nil
	}
	s.open = true
	_, err := fmt.Fprintf(s.W, "{\n  \"kind\": %q,\n  \"version\": 1,\n  \"items\": [", s.Kind)
	return err
}

// Close completes the document.
func (s *ListStream) Close() error {
	if s.JSONL {
		return nil
	}
	if err := s.begin(); err != nil {
		return err
	}
	end := "\n  ]\n}\n"
	if s.n == 0 {
		end = "]\n}\n"
	}
	_, err := io.WriteString(s.W, end)
	return err
}
