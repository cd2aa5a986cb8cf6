// Package authn authenticates clients with SASL: by name and password, or by a token of an OpenID Connect provider. The users with passwords are
// in the metadata image.
//
// Invariants:
//
//  1. An unknown user gets the same answers as a known one with a wrong password.
//  2. Errors, which are logged, never contain a password, a token or a key.
//  3. Wrong passwords from one address do not delay clients at others.
//
// Concurrency: an Authenticator is safe for concurrent use, an Exchange belongs to one connection.
//
// Files: exchange.go (the conversation with a client), scram.go (SCRAM and its keys), plain.go (PLAIN), bearer.go
// (OAUTHBEARER).
package authn
