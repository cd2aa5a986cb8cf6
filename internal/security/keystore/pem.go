package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/youmark/pkcs8"
)

var boundary = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z0-9 ]+-----)\s*`)

// decodePEM returns the certificates and keys in a text. The text may be one line, as a value in a properties file is.
func decodePEM(text []byte) (all []*x509.Certificate, keys []*pem.Block, err error) {
	rest := bytes.ReplaceAll(boundary.ReplaceAll(text, []byte("\n$1\n")), []byte("\n\n-----"), []byte("\n-----"))
	blocks := max(bytes.Count(rest, []byte("-----BEGIN")), bytes.Count(rest, []byte("-----END")))
	if blocks == 0 {
		return nil, nil, errors.New("it is neither PEM, PKCS12 nor JKS")
	}
	for range blocks {
		var b *pem.Block
		switch b, rest = pem.Decode(rest); {
		case b == nil: // Decode passes over a damaged block
			return nil, nil, errors.New("a PEM block is damaged")
		case b.Type == "CERTIFICATE":
			c, err := x509.ParseCertificate(b.Bytes)
			if err != nil {
				return nil, nil, err
			}
			all = append(all, c)
		case strings.HasSuffix(b.Type, "PRIVATE KEY"):
			keys = append(keys, b)
		case !strings.HasSuffix(b.Type, " PARAMETERS"):
			return nil, nil, errors.New("a PEM block is neither a certificate nor a private key")
		}
	}
	return all, keys, nil
}

func pemIdentity(text []byte, password string) (any, []*x509.Certificate, error) {
	chain, keys, err := decodePEM(text)
	if err != nil {
		return nil, nil, err
	}
	if len(keys) != 1 {
		return nil, nil, fmt.Errorf("it has %d private keys instead of one", len(keys))
	}
	key, err := parseKey(keys[0], password)
	return key, chain, err
}

func parseKey(b *pem.Block, password string) (any, error) {
	const convert = "convert it with openssl pkcs8 -topk8 -v2 aes256"
	switch {
	case b.Headers["Proc-Type"] != "":
		return nil, errors.New("the key has OpenSSL's old encryption: " + convert)
	case b.Type == "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(b.Bytes)
	case b.Type == "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(b.Bytes)
	case b.Type != "ENCRYPTED PRIVATE KEY":
		return x509.ParsePKCS8PrivateKey(b.Bytes)
	case password == "":
		return nil, errors.New("the key is encrypted, and ssl.key.password is missing")
	}
	key, err := pkcs8.ParsePKCS8PrivateKey(b.Bytes, []byte(password))
	if err != nil {
		return nil, errors.New("ssl.key.password is wrong, or the key is not encrypted with PBES2: " + convert)
	}
	return key, nil
}
