package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// maxBytes is the size of the largest store.
const maxBytes = 16 << 20

var (
	errPassword = errors.New("the password is wrong or missing, or the file is damaged")
	errJCEKS    = errors.New("JCEKS is not supported: convert it to PKCS12 with keytool -importkeystore")
)

// Read returns the content of a store's file.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if len(data) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, maxBytes>>20)
	}
	return data, err
}

func isJKS(data []byte) bool   { return bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")) }
func isJCEKS(data []byte) bool { return bytes.HasPrefix(data, []byte("\xce\xce\xce\xce")) }

// isPKCS12 recognizes a long ASN.1 sequence.
func isPKCS12(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80 }

// Authorities returns the certificates that a trust store trusts, at least one.
func Authorities(data []byte, password string) (_ *x509.CertPool, err error) {
	defer damaged(&err)
	var all []*x509.Certificate
	switch {
	case isJCEKS(data):
		err = errJCEKS
	case isJKS(data):
		all, err = jksAuthorities(data, password)
	case isPKCS12(data):
		all, err = pkcs12Authorities(data, password)
	default:
		all, _, err = decodePEM(data)
	}
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errors.New("it has no certificate")
	}
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool, nil
}

// Identity returns the only key of a key store with its certificates. Without keyPassword, the key has the password of the store.
func Identity(data []byte, password, keyPassword string) (_ tls.Certificate, err error) {
	defer damaged(&err)
	if keyPassword == "" {
		keyPassword = password
	}
	var key any
	var chain []*x509.Certificate
	switch {
	case isJCEKS(data):
		err = errJCEKS
	case isJKS(data):
		key, chain, err = jksIdentity(data, password, keyPassword)
	case isPKCS12(data):
		key, chain, err = pkcs12Identity(data, password)
	default:
		key, chain, err = pemIdentity(data, keyPassword)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair(key, chain)
}

// pair returns a key with its own certificate, followed by the others. Stores keep them in any order, and some twice.
func pair(key any, all []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("its key cannot sign")
	}
	own := slices.IndexFunc(all, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if own < 0 {
		return tls.Certificate{}, errors.New("it has no certificate for its key")
	}
	out := tls.Certificate{PrivateKey: key, Leaf: all[own], Certificate: [][]byte{all[own].Raw}}
	for _, c := range all {
		if !slices.ContainsFunc(out.Certificate, func(raw []byte) bool { return bytes.Equal(raw, c.Raw) }) {
			out.Certificate = append(out.Certificate, c.Raw)
		}
	}
	return out, nil
}

// damaged turns a panic into an error: block ciphers panic on the truncated input that a library may pass on.
func damaged(err *error) {
	if recover() != nil {
		*err = errors.New("the file is damaged")
	}
}
