// Package authn authenticates clients with SASL: by name and password, or by a token of an OpenID Connect provider. The users with passwords are
// in the metadata image.
//
// Invariants:
//
//  1. An unknown user gets the same answers as a known one with a wrong password.
//  2. Errors, which are logged, never contain a password, a token or a key.
//  3. Wrong passwords from one address do not delay clients at others.
//  4. A token is refused for its signature only by keys that were requested after it arrived. Without such keys, the result is ErrNoKeys.
//  5. Nothing that the provider sends reaches a client.
//
// Concurrency: an Authenticator is safe for concurrent use, an Exchange belongs to one connection.
//
// Files: exchange.go (the conversation with a client), scram.go (SCRAM and its keys), plain.go (PLAIN), bearer.go
// (OAUTHBEARER), keys.go (keeping the provider's keys current), provider.go (reading them).
package authn
