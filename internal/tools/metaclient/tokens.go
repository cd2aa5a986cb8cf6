package metaclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	// providerCA is the setting for the authorities of the provider's certificate. Those of the brokers are not trusted with the secret.
	providerCA = "https.ca.location"
	// tokenTimeout bounds a request for a token that has no deadline: the client library renews tokens in the background.
	tokenTimeout = 10 * time.Second
)

// tokens returns the mechanism that requests a token with a client id and its secret, and sends it to the broker.
func tokens(s map[string]string) ([]sasl.Mechanism, error) {
	for _, k := range []string{"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret", "sasl.oauthbearer.token.endpoint.url"} {
		if s[k] == "" {
			return nil, fmt.Errorf("-X %s is missing", k)
		}
	}
	password, err := secret(s["sasl.oauthbearer.client.secret"])
	if err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}
	config := &tls.Config{}
	if path := s[providerCA]; path != "" {
		if config.RootCAs, _, err = certs.ReadAuthorities(path); err != nil { // see warnOfSkipped
			return nil, fmt.Errorf("-X %s: %w", providerCA, err)
		}
	}
	source := &tokenSource{turn: make(chan struct{}, 1),
		http: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}},
		config: clientcredentials.Config{ClientID: s["sasl.oauthbearer.client.id"], ClientSecret: password,
			TokenURL: s["sasl.oauthbearer.token.endpoint.url"], Scopes: strings.Fields(s["sasl.oauthbearer.scope"])}}
	return []sasl.Mechanism{oauth.Oauth(source.get)}, nil
}

// tokenSource requests a token and keeps it until it ends.
type tokenSource struct {
	config clientcredentials.Config
	http   *http.Client

	turn  chan struct{} // bound 1: guards token, and is held during a request
	token *oauth2.Token
}

func (s *tokenSource) get(ctx context.Context) (oauth.Auth, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return oauth.Auth{}, s.explain(ctx.Err())
	}
	if !s.token.Valid() {
		t, err := s.config.Token(context.WithValue(ctx, oauth2.HTTPClient, s.http))
		if err != nil {
			return oauth.Auth{}, s.explain(err)
		}
		s.token = t
	}
	return oauth.Auth{Token: s.token.AccessToken}, nil
}

// explain returns an error that names the provider, so that it is not taken for a failure of the cluster.
func (s *tokenSource) explain(err error) error {
	e := &cli.Error{Code: Code(err), What: "request a token", Err: err}
	if u, malformed := url.Parse(s.config.TokenURL); malformed == nil {
		e.What += " from " + u.Redacted()
	}
	var refused *oauth2.RetrieveError
	var unknown x509.UnknownAuthorityError
	var request *url.Error
	switch {
	case errors.As(err, &refused):
		text := "the provider answered " + refused.Response.Status
		if reason := cmp.Or(refused.ErrorDescription, refused.ErrorCode); reason != "" {
			text += ": " + reason
		}
		e.Err = errors.New(cli.Printable(text))
	case errors.As(err, &unknown):
		e.Err, e.Next = errors.New("the provider's certificate is not signed by a trusted authority"), "-X "+providerCA+"=FILE with that authority"
	case errors.Is(err, context.DeadlineExceeded):
		e.Err = errors.New("the provider did not answer in time")
	case errors.As(err, &request):
		e.Err = request.Err // without the address
	}
	return e
}

// requestToken requests the first token, if the client logs in with one. The client library would do so without the deadline of ctx.
func (c *Client) requestToken(ctx context.Context) error {
	all, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism) // nil without SASL
	if len(all) != 1 || all[0].Name() != "OAUTHBEARER" {
		return nil
	}
	_, _, err := all[0].Authenticate(ctx, "")
	return err
}
