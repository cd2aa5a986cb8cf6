package records

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// filter selects the records that consume prints.
type filter struct {
	keys, headers []string
	text          string
}

func (f *filter) register(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.keys, "key", "k", nil, "only records with exactly this `key`; if repeated, with any of them")
	cmd.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "only records with this header, `key[=value]`; if repeated, with all of them")
	cmd.Flags().StringVar(&f.text, "contains", "", "only records whose value contains this `text`, in the same case")
}

func (f *filter) active() bool { return len(f.keys)+len(f.headers)+len(f.text) > 0 }

func (f *filter) matchesHeaders(r *kgo.Record) bool {
	for _, wanted := range f.headers {
		key, value, exact := strings.Cut(wanted, "=")
		if !slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key && (!exact || string(h.Value) == value) }) {
			return false
		}
	}
	return true
}

// matchesKey accepts a decoded string with or without its quotes.
func (f *filter) matchesKey(key []byte, d decodedPart) bool {
	if len(f.keys) == 0 {
		return true
	}
	var text string
	return key != nil && slices.Contains(f.keys, string(d.text(key))) ||
		d.Decoded != nil && json.Unmarshal(d.JSON, &text) == nil && slices.Contains(f.keys, text)
}

// match decodes a record and reports whether the filter selects it. It decodes no more of a record that is already ruled out.
func (r *consuming) match(ctx context.Context, rec *kgo.Record) (out decodedRecord, ok bool, err error) {
	f, d := &r.o.filter, r.decoding
	if r.examined++; !f.matchesHeaders(rec) {
		return out, false, nil
	}
	if d != nil && d.key {
		out.key, err = d.part(ctx, rec, "key", rec.Key)
	}
	if err != nil || !f.matchesKey(rec.Key, out.key) {
		return out, false, err
	}
	if d != nil && d.value {
		out.value, err = d.part(ctx, rec, "value", rec.Value)
	}
	return out, err == nil && (f.text == "" || bytes.Contains(out.value.text(rec.Value), []byte(f.text))), err
}
