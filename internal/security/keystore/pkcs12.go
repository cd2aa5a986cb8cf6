package keystore

import (
	"crypto/x509"
	"errors"
	"fmt"

	"software.sslmate.com/src/go-pkcs12"
)

func pkcs12Authorities(data []byte, password string) ([]*x509.Certificate, error) {
	all, err := pkcs12.DecodeTrustStore(data, password)
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, errPassword
	case err != nil:
		return nil, fmt.Errorf("a PKCS12 trust store must have only certificates that keytool has imported, and no key (%w)", err)
	}
	return all, nil
}

func pkcs12Identity(data []byte, password string) (any, []*x509.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		err = errPassword
	}
	return key, append([]*x509.Certificate{first}, others...), err
}
