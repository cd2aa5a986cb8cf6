package kafkaserver

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/security/authn"
)

// startAuthenticator creates the authenticator. If the settings accept tokens, it reads the provider's keys until the server stops. The
// server starts without them, so that the provider's failure does not affect clients with passwords or certificates.
func (s *Server) startAuthenticator() error {
	l := config.Layers{Static: s.given}
	text := func(name string) string { return config.BrokerString(name, l) }
	millis := func(name string) time.Duration { return time.Duration(config.BrokerInt(name, l)) * time.Millisecond }
	if text(config.TokenKeysURL) == "" {
		s.authn = authn.New(s.image, nil)
		return nil
	}
	t := &authn.Tokens{KeysURL: text(config.TokenKeysURL), KeysCA: text(config.TokenKeysCA), Refresh: millis(config.TokenKeysRefreshMs),
		Backoff: millis(config.TokenKeysBackoffMs), MaxBackoff: millis(config.TokenKeysBackoffMaxMs), Issuer: text(config.TokenIssuer),
		Audiences: config.SplitList(text(config.TokenAudience)), UserClaim: text(config.TokenUserClaim)}
	if err := t.CheckAuthorities(); err != nil {
		return fmt.Errorf("%s: %w", config.TokenKeysCA, err)
	}
	s.authn = authn.New(s.image, t)
	s.wg.Go(func() { s.authn.WatchKeys(s.ctx, s.log) })
	return nil
}

// tokenFrameLimit returns the size of the largest frame from a client that may send a token.
func (s *Server) tokenFrameLimit() int {
	if s.given[config.SASLMaxReceiveSize] == "" {
		return tokenFrameBytes
	}
	return int(config.BrokerInt(config.SASLMaxReceiveSize, config.Layers{Static: s.given}))
}
