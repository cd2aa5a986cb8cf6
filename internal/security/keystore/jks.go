package keystore

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// loadJKS reads a store. Its password only protects its integrity; without one, Java does not check that either.
func loadJKS(data []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if err := store.Load(bytes.NewReader(data), latin1(password)); err != nil && (password != "" || err.Error() != "got invalid digest") {
		return store, errPassword
	}
	return store, nil
}

// latin1 returns a password as the library needs it, with one byte for each of Java's characters.
func latin1(password string) []byte {
	var out []byte
	for _, r := range password {
		out = append(out, byte(r))
	}
	return out
}

// jksAuthorities returns the trusted certificates, and the own certificate of each key.
func jksAuthorities(data []byte, password string) ([]*x509.Certificate, error) {
	store, err := loadJKS(data, password)
	if err != nil {
		return nil, err
	}
	var all []jks.Certificate
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			all = append(all, entry.Certificate)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			all = append(all, chain[0])
		}
	}
	return parseJKS(all)
}

func jksIdentity(data []byte, password, keyPassword string) (any, []*x509.Certificate, error) {
	store, err := loadJKS(data, password)
	if err != nil {
		return nil, nil, err
	}
	keys := slices.DeleteFunc(store.Aliases(), func(alias string) bool { return !store.IsPrivateKeyEntry(alias) })
	if len(keys) != 1 {
		return nil, nil, fmt.Errorf("it has %d private keys instead of one", len(keys))
	}
	entry, err := store.GetPrivateKeyEntry(keys[0], latin1(keyPassword))
	if err != nil {
		return nil, nil, errors.New("the password of its key (ssl.key.password) is wrong or missing")
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return nil, nil, err
	}
	chain, err := parseJKS(entry.CertificateChain)
	return key, chain, err
}

func parseJKS(stored []jks.Certificate) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for _, s := range stored {
		c, err := x509.ParseCertificate(s.Content)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}
