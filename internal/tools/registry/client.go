package registry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/registry/endpoint"
)

// Options and Config say how to reach a registry.
type (
	Options = endpoint.Options
	Config  = endpoint.Config
)

// client reads schemas.
type client struct {
	Config
	api  *sr.Client
	http *http.Transport
}

func newClient(c Config) (*client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: c.Authorities, MinVersion: tls.VersionTLS12}
	opts := []sr.ClientOpt{sr.URLs(c.URL.String()), sr.UserAgent("chronikctl"), sr.HTTPClient(&http.Client{Transport: limited{transport},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }})} // the password stays with this address
	if c.User != "" {
		opts = append(opts, sr.BasicAuth(c.User, c.Password))
	}
	api, err := sr.NewClient(opts...)
	return &client{c, api, transport}, err
}

// limited bounds the size of responses, after decompression.
type limited struct{ http.RoundTripper }

func (l limited) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := l.RoundTripper.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	}
	return resp, err
}

// source is the text of a schema and of all that it refers to.
type source struct {
	sr.Schema
	references []reference // each after those that it needs
	bytes      int
}

type reference struct{ name, text string }

func (c *client) source(ctx context.Context, id schemaID) (*source, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	schema, err := c.get(ctx, id.String(), func() (sr.Schema, error) {
		if id.guid == "" {
			return c.api.SchemaByID(ctx, id.number)
		}
		s, err := c.api.SchemaByGUID(ctx, id.guid)
		return s.Schema, err
	})
	if err != nil {
		return nil, err
	}
	src := &source{Schema: schema, bytes: len(schema.Schema)}
	if schema.Type == sr.TypeJSON { // its records can be read without the schema
		return src, nil
	}
	return src, c.addReferences(ctx, src, schema.References, map[sr.SchemaReference]bool{})
}

func (c *client) addReferences(ctx context.Context, src *source, refs []sr.SchemaReference, seen map[sr.SchemaReference]bool) error {
	for _, ref := range refs {
		if seen[ref] {
			continue
		}
		if seen[ref] = true; len(seen) > maxReferences {
			return undecodablef("the schema has more than %d references", maxReferences)
		}
		schema, err := c.get(ctx, fmt.Sprintf("version %d of subject %.200q", ref.Version, ref.Subject), func() (sr.Schema, error) {
			s, err := c.api.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version) // old records outlive their subjects
			return s.Schema, err
		})
		if err != nil {
			return err
		}
		if src.bytes += len(schema.Schema); src.bytes > maxSchemaBytes {
			return undecodablef("the schema and its references are larger than %d MiB", maxSchemaBytes>>20)
		}
		if err := c.addReferences(ctx, src, schema.References, seen); err != nil {
			return err
		}
		src.references = append(src.references, reference{ref.Name, schema.Schema})
	}
	return nil
}

// get repeats a request while the registry is unreachable or busy, until ctx ends.
func (c *client) get(ctx context.Context, what string, request func() (sr.Schema, error)) (sr.Schema, error) {
	var last error
	for delay := 100 * time.Millisecond; ; delay = min(2*delay, 2*time.Second) {
		schema, err := request()
		if err == nil && schema.Schema == "" {
			err = errors.New("the response has no schema")
		}
		if err == nil {
			return schema, nil
		}
		if last == nil || ctx.Err() == nil { // an earlier cause says more than the timeout
			last = c.explain(what, err)
		}
		if cli.ExitCode(last) != cli.ExitUnreachable || pause.For(ctx, delay) != nil {
			return schema, last
		}
	}
}

const checkURL = "check that --registry is the address of a registry with Confluent's API"

func (c *client) explain(what string, err error) error {
	e := &cli.Error{Code: cli.ExitFailed, What: fmt.Sprintf("read %s from the registry %s", what, c.URL)}
	cause := err.Error()
	var response *sr.ResponseError
	var request *url.Error
	var remote *net.OpError
	if errors.As(err, &request) {
		cause = request.Err.Error()
	}
	switch {
	case errors.As(err, &response):
		if response.StatusCode == http.StatusNotFound && response.ErrorCode/100 == http.StatusNotFound {
			return undecodablef("the registry %s does not have %s", c.URL, what)
		}
		cause = strings.TrimSuffix(fmt.Sprintf("HTTP %d %s: %s", response.StatusCode, http.StatusText(response.StatusCode), response.Message), ": ")
		e.Code, e.Next = statusAdvice(response.StatusCode)
	case errors.As(err, new(*http.MaxBytesError)):
		cause = fmt.Sprintf("the response is larger than %d MiB", maxResponseBytes>>20)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		e.Next = "--registry-ca FILE"
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.Is(err, http.ErrSchemeMismatch), errors.As(err, &remote) && remote.Op == "remote error":
	case errors.Is(err, context.DeadlineExceeded):
		e.Code, cause = cli.ExitUnreachable, fmt.Sprintf("no answer within %s", c.Timeout)
	case request != nil, remote != nil:
		e.Code = cli.ExitUnreachable
	default:
		e.Next = checkURL
	}
	e.Err = fmt.Errorf("%.300s", cli.Printable(c.redact(cause)))
	return e
}

func statusAdvice(status int) (code int, next string) {
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return cli.ExitDenied, "check --registry-user and its password"
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return cli.ExitUnreachable, ""
	}
	return cli.ExitFailed, checkURL
}

// redact removes the password from a text of the server, which may repeat the request.
func (c *client) redact(text string) string {
	if c.Password == "" {
		return text
	}
	return strings.NewReplacer(base64.StdEncoding.EncodeToString([]byte(c.User+":"+c.Password)), "***", c.Password, "***").Replace(text)
}
