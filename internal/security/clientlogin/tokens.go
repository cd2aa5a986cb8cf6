package clientlogin

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/chronik-io/chronik/internal/security/certs"
)

const (
	// ProviderCA is the setting for the authorities of the provider's certificate. Those of the brokers are not trusted with the secret.
	ProviderCA = "https.ca.location"
	// extensionsKey is the setting for the extensions that accompany a token (RFC 7628).
	extensionsKey = "sasl.oauthbearer.extensions"
	// tokenTimeout bounds a request for a token that has no deadline: the client library renews tokens in the background.
	tokenTimeout = 10 * time.Second
)

// tokens returns the mechanism that requests a token with a client id and its secret, and sends it to the broker.
func tokens(s map[string]string, explain func(TokenFailure) error) ([]sasl.Mechanism, error) {
	for _, k := range []string{"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret", "sasl.oauthbearer.token.endpoint.url"} {
		if s[k] == "" {
			return nil, settingErrorf("%s is missing", k)
		}
	}
	password, err := secret(s["sasl.oauthbearer.client.secret"])
	if err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}
	extensions, err := parseExtensions(s[extensionsKey])
	if err != nil {
		return nil, err
	}
	config := &tls.Config{}
	if path := s[ProviderCA]; path != "" {
		if config.RootCAs, _, err = certs.ReadAuthorities(path); err != nil { // see Skipped
			return nil, settingErrorf("%s: %w", ProviderCA, err)
		}
	}
	source := &tokenSource{explain: explain, extensions: extensions, turn: make(chan struct{}, 1),
		http: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}},
		config: clientcredentials.Config{ClientID: s["sasl.oauthbearer.client.id"], ClientSecret: password,
			TokenURL: s["sasl.oauthbearer.token.endpoint.url"], Scopes: strings.Fields(s["sasl.oauthbearer.scope"])}}
	return []sasl.Mechanism{oauth.Oauth(source.get)}, nil
}

var (
	listItem  = regexp.MustCompile(`(?s)(?:[^,\\]|\\.?)+`)
	escaped   = regexp.MustCompile(`\\([,\\])`)
	extension = regexp.MustCompile(`^([A-Za-z]+)=([ -~]+)$`)
)

// parseExtensions reads librdkafka's list NAME=VALUE,NAME=VALUE, in which a backslash protects a comma. An item without = continues the
// value before it, because a properties file drops that backslash.
func parseExtensions(list string) (map[string]string, error) {
	var items []string
	for _, item := range listItem.FindAllString(list, -1) {
		switch item = escaped.ReplaceAllString(strings.TrimSpace(item), "$1"); {
		case item == "":
		case len(items) > 0 && !strings.Contains(item, "="):
			items[len(items)-1] += "," + item
		default:
			items = append(items, item)
		}
	}
	all := map[string]string{}
	for _, item := range items {
		m := extension.FindStringSubmatch(item)
		if m == nil || m[1] == "auth" || all[m[1]] != "" {
			return nil, settingErrorf("%s (extension_NAME in Java) must be NAME=VALUE,...: distinct names of letters other than auth, and values of printable ASCII", extensionsKey)
		}
		all[m[1]] = m[2]
	}
	return all, nil
}

// tokenSource requests a token and keeps it until it ends.
type tokenSource struct {
	config     clientcredentials.Config
	http       *http.Client
	explain    func(TokenFailure) error
	extensions map[string]string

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
		return oauth.Auth{}, s.explain(s.failure(ctx.Err()))
	}
	if !s.token.Valid() {
		t, err := s.config.Token(context.WithValue(ctx, oauth2.HTTPClient, s.http))
		if err != nil {
			return oauth.Auth{}, s.explain(s.failure(err))
		}
		s.token = t
	}
	return oauth.Auth{Token: s.token.AccessToken, Extensions: s.extensions}, nil
}

// TokenFailure describes a failed request for a token or for AWS credentials, so that it is not taken for a failure of the cluster.
type TokenFailure struct {
	What      string // the action, with the provider's address
	Err       error  // as the HTTP client returned it
	Cause     error  // for users; it may contain text from the provider
	Untrusted bool   // ProviderCA lacks the authority of the provider's certificate
}

func (s *tokenSource) failure(err error) TokenFailure {
	f := TokenFailure{What: "request a token", Err: err, Cause: err}
	if u, malformed := url.Parse(s.config.TokenURL); malformed == nil {
		f.What += " from " + u.Redacted()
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
		f.Cause = errors.New(text)
	case errors.As(err, &unknown):
		f.Cause, f.Untrusted = errors.New("the provider's certificate is not signed by a trusted authority"), true
	case errors.Is(err, context.DeadlineExceeded):
		f.Cause = errors.New("the provider did not answer in time")
	case errors.As(err, &request):
		f.Cause = request.Err // without the address
	}
	return f
}
