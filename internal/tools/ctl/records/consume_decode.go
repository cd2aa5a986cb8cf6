package records

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

const registryHelp = `With --registry, keys and values that Confluent's serializers wrote (Avro, Protobuf, JSON Schema) are printed as JSON, and others as they are.
-o json and jsonl keep the original in key and value, and add keyDecoded and valueDecoded. A record that cannot be decoded ends the command.
The registry of a profile is used only with --decode.`

type registryOptions struct {
	registry.Options
	parts     []string
	messages  []string
	keepGoing bool
}

func (o *registryOptions) register(cmd *cobra.Command) {
	f := cmd.Flags()
	o.Register(f.StringVar, "decode records with")
	f.StringSliceVar(&o.parts, "decode", nil, "decode these `parts`, key and value or one of them, with --registry or the profile's")
	f.StringSliceVar(&o.messages, "message", nil, "with --registry, choose the Protobuf message with one of these `names` where a record fits two")
	f.BoolVar(&o.keepGoing, "keep-going", false, "with --registry, report records that cannot be decoded, continue, and exit with code 5")
}

// openRegistry returns the registry of the flags or the profile. neededBy are the flags that need one.
func openRegistry(app *cli.App, o registry.Options, neededBy string) (*registry.Decoder, error) {
	quiet := app.Quiet
	app.Quiet = true // connecting repeats the warnings
	target, err := metaclient.ResolveTarget(app)
	if app.Quiet = quiet; err != nil {
		return nil, err
	}
	config, err := o.Config(app, target.Settings)
	if err != nil {
		return nil, err
	}
	if config.URL == nil {
		return nil, cli.Usagef("%s need --registry, or a profile with one", neededBy)
	}
	return registry.New(config)
}

// decoding decodes the records of one run of consume.
type decoding struct {
	app        *cli.App
	decoder    *registry.Decoder
	key, value bool // what is decoded
	keepGoing  bool
	failed     int64
	warnOfText bool
}

// formatVerb matches a verb of a format, or the escape for a percent sign.
var formatVerb = regexp.MustCompile(`%.`)

// newDecoding returns nil unless a flag asks for decoding.
func newDecoding(app *cli.App, o *consumeOptions) (*decoding, error) {
	flags := &o.registry
	if flags.URL == "" && len(flags.parts) == 0 {
		if flags.User != "" || flags.CA != "" || flags.keepGoing {
			return nil, cli.Usagef("--registry-user, --registry-ca and --keep-going need --registry, or --decode with the registry of a profile")
		}
		if len(flags.messages) > 0 {
			return nil, cli.Usagef("--message needs --registry, or --decode with the registry of a profile")
		}
		return nil, nil
	}
	for _, part := range flags.parts {
		if part != "key" && part != "value" {
			return nil, cli.Usagef("--decode %s: must be key or value", part)
		}
	}
	decoder, err := openRegistry(app, flags.Options, "--decode key and value")
	if err != nil {
		return nil, err
	}
	decoder.Messages = flags.messages
	text := o.output.Format == textFormat
	wanted := func(part, verb string, filtered bool) bool {
		return (len(flags.parts) == 0 || slices.Contains(flags.parts, part)) && (!text || filtered || slices.Contains(formatVerb.FindAllString(o.format, -1), verb))
	}
	return &decoding{app: app, decoder: decoder, key: wanted("key", "%k", len(o.filter.keys) > 0), value: wanted("value", "%v", o.filter.text != ""),
		keepGoing: flags.keepGoing, warnOfText: text && !app.OutTTY}, nil
}

// decodedPart is a key or a value. It is zero if it names no schema.
type decodedPart struct {
	*registry.Decoded
	failure string
}

type decodedRecord struct{ key, value decodedPart }

func (d *decoding) part(ctx context.Context, r *kgo.Record, name string, data []byte) (decodedPart, error) {
	var header []byte
	for _, h := range r.Headers {
		if h.Key == registry.HeaderOf(name) {
			header = h.Value
		}
	}
	decoded, err := d.decoder.Decode(ctx, data, header)
	if decoded != nil && d.warnOfText {
		d.warnOfText = false
		d.app.Hintf("decoded text is not the original: to copy records, use -o jsonl, and produce with -f jsonl")
	}
	if err == nil || !errors.As(err, new(*registry.Undecodable)) {
		return decodedPart{Decoded: decoded}, err
	}
	e := &cli.Error{Code: cli.ExitFailed, What: fmt.Sprintf("decode the %s of %s-%d at offset %d", name, r.Topic, r.Partition, r.Offset), Err: err,
		Next: "add --keep-going to continue after such records"}
	if name == "key" {
		e.Next += ", or --decode value if the keys have no schema"
	}
	if !d.keepGoing {
		return decodedPart{}, e
	}
	if d.failed++; d.failed <= maxRecordErrors {
		fmt.Fprintln(d.app.Err, cli.Printable(e.Error()))
	}
	return decodedPart{failure: err.Error()}, nil
}

// finish returns the result of a run that has ended with err.
func (d *decoding) finish(err error) error {
	d.decoder.Close()
	if d.failed == 0 {
		return err
	}
	summary := fmt.Sprintf("%d of the keys and values could not be decoded", d.failed)
	if err != nil {
		fmt.Fprintln(d.app.Err, summary)
		return err
	}
	return &cli.Error{Code: cli.ExitPartial, What: summary}
}
