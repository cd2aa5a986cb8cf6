package top

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/registry"
)

// decodeFunc returns what to show of data, which is the part "key" or "value" of a record.
type decodeFunc func(r *kgo.Record, part string, data []byte) []byte

// decoding shows records that name a schema as JSON. Others, and those that cannot be decoded, stay as they are.
type decoding struct {
	decoder  *registry.Decoder // nil without a registry
	trouble  string            // the latest failure
	failedAt time.Time         // when the registry last failed; it is then not asked for deniedRest
}

func newDecoding(c registry.Config, err error) *decoding {
	d := &decoding{}
	if c.Timeout = partTimeout / 2; err == nil && c.URL != nil {
		d.decoder, err = registry.New(c)
	}
	if err != nil {
		return &decoding{trouble: "records are not decoded: " + err.Error()}
	}
	return d
}

func (d *decoding) close() {
	if d.decoder != nil {
		d.decoder.Close()
	}
}

// round returns the function for one read, whose requests take at most partTimeout together.
func (d *decoding) round(ctx context.Context) (decodeFunc, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	return func(r *kgo.Record, part string, data []byte) []byte {
		if d.decoder == nil || time.Since(d.failedAt) < deniedRest {
			return data
		}
		var header []byte
		for _, h := range r.Headers {
			if h.Key == registry.HeaderOf(part) {
				header = h.Value
			}
		}
		decoded, err := d.decoder.Decode(ctx, data, header)
		if decoded != nil {
			return decoded.JSON
		} else if err != nil {
			d.trouble = "a " + part + " was not decoded: " + err.Error()
			if !errors.As(err, new(*registry.Undecodable)) {
				d.failedAt = time.Now()
			}
		}
		return data
	}, cancel
}
