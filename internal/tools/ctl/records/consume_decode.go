package records

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

const registryPasswordVariable = "CHRONIK_REGISTRY_PASSWORD"

const registryHelp = `With --registry, keys and values that Confluent's serializers wrote (Avro, Protobuf, JSON Schema) are printed as JSON, and others as they are.
-o json and jsonl keep the original in key and value, and add keyDecoded and valueDecoded. A record that cannot be decoded ends the command.`

type registryOptions struct {
	url, user, ca string
	parts         []string
	keepGoing     bool
}

func (o *registryOptions) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.url, "registry", "", "decode records with the schema registry at this `URL`")
	f.StringVar(&o.user, "registry-user", "", "log in to the registry as the user `NAME`; the password comes from "+registryPasswordVariable)
	f.StringVar(&o.ca, "registry-ca", "", "trust the certificate authorities in this `file` for the registry")
	f.StringSliceVar(&o.parts, "decode", nil, "with --registry, decode only this `part`: key or value")
	f.BoolVar(&o.keepGoing, "keep-going", false, "with --registry, report records that cannot be decoded, continue, and exit with code 5")
}

// config checks the flags. Its errors never repeat the URL, which may contain a password.
func (o *registryOptions) config(app *cli.App) (registry.Config, error) {
	u, err := url.Parse(o.url)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Contains(u.Path, "@") || strings.ContainsAny(o.url, "?#") {
		return registry.Config{}, cli.Usagef("--registry must be one URL, such as http://localhost:8081, without a query")
	}
	c := registry.Config{URL: u, User: o.user, Password: app.Getenv(registryPasswordVariable), Timeout: app.Timeout}
	if u.User != nil {
		if o.user != "" {
			return c, cli.Usagef("--registry-user cannot be combined with a user in the URL")
		}
		if password, ok := u.User.Password(); ok {
			c.Password = password
		}
		c.User, u.User = u.User.Username(), nil
	}
	switch {
	case c.User != "" && c.Password == "":
		return c, cli.Usagef("the user of the registry has no password: set %s", registryPasswordVariable)
	case o.ca != "" && u.Scheme != "https":
		return c, cli.Usagef("--registry-ca needs a URL with https")
	case o.ca != "":
		var skipped certs.Skipped
		if c.Authorities, skipped, err = certs.ReadAuthorities(o.ca); err != nil {
			return c, cli.Usagef("--registry-ca: %v", err)
		} else if skipped != "" {
			app.Hintf("warning: %s; the rest is in use", string(skipped))
		}
	}
	return c, nil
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

// newDecoding returns nil without --registry.
func newDecoding(app *cli.App, o *consumeOptions) (*decoding, error) {
	flags := &o.registry
	if flags.url == "" {
		if flags.user != "" || flags.ca != "" || len(flags.parts) > 0 || flags.keepGoing {
			return nil, cli.Usagef("--registry-user, --registry-ca, --decode and --keep-going need --registry")
		}
		return nil, nil
	}
	for _, part := range flags.parts {
		if part != "key" && part != "value" {
			return nil, cli.Usagef("--decode %s: must be key or value", part)
		}
	}
	config, err := flags.config(app)
	if err != nil {
		return nil, err
	}
	text := o.output.Format == textFormat
	wanted := func(part, verb string) bool {
		return (len(flags.parts) == 0 || slices.Contains(flags.parts, part)) && (!text || slices.Contains(formatVerb.FindAllString(o.format, -1), verb))
	}
	d := &decoding{app: app, key: wanted("key", "%k"), value: wanted("value", "%v"), keepGoing: flags.keepGoing, warnOfText: text && !app.OutTTY}
	d.decoder, err = registry.New(config)
	return d, err
}

// decodedPart is a key or a value. It is zero if it names no schema.
type decodedPart struct {
	*registry.Decoded
	failure string
}

type decodedRecord struct{ key, value decodedPart }

func (d *decoding) record(ctx context.Context, r *kgo.Record) (out decodedRecord, err error) {
	if d.key {
		out.key, err = d.part(ctx, r, "key", r.Key, registry.KeyHeader)
	}
	if d.value && err == nil {
		out.value, err = d.part(ctx, r, "value", r.Value, registry.ValueHeader)
	}
	return out, err
}

func (d *decoding) part(ctx context.Context, r *kgo.Record, name string, data []byte, headerName string) (decodedPart, error) {
	var header []byte
	for _, h := range r.Headers {
		if h.Key == headerName {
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
