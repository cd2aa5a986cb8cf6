package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// The validity of new certificates.
const (
	authorityDays = 3650
	DefaultDays   = 397 // of nodes and clients
	clockSkew     = time.Hour
)

// authorityName begins the name of the authorities that this package creates.
const authorityName = "Chronik CA "

// ErrExists is returned when the directory already contains an authority.
var ErrExists = errors.New("the directory already has a certificate authority")

// Created describes the files that a function of this package has written.
type Created struct {
	Cert  string    `json:"certificate"`
	Key   string    `json:"key"`
	Until time.Time `json:"until"`
}

// CreateAuthority writes ca.crt and ca.key into dir, which it creates if needed. It never replaces an authority.
func CreateAuthority(dir string, now time.Time) (Created, error) {
	if _, err := os.Lstat(filepath.Join(dir, "ca.key")); err == nil {
		return Created{}, fmt.Errorf("%w: %s", ErrExists, dir)
	}
	if _, err := os.Lstat(filepath.Join(dir, "ca.crt")); err == nil {
		return Created{}, fmt.Errorf("%w: %s", ErrExists, dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Created{}, fmt.Errorf("create directory of certificates: %w", err)
	}
	return write(dir, "ca", nil, x509.Certificate{
		Subject: pkix.Name{CommonName: authorityName + now.UTC().Format("2006-01-02")}, NotAfter: now.AddDate(0, 0, authorityDays),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, now)
}

// CreateNode writes nodeID.crt and nodeID.key into dir, signed by the authority there. It replaces an earlier certificate of the node.
// hosts are the names and IP addresses at which clients reach the node.
func CreateNode(dir string, id int32, hosts []string, days int, now time.Time) (Created, error) {
	c := x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprintf("node%d", id)}, NotAfter: now.AddDate(0, 0, days), URIs: []*url.URL{nodeURI(id)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, h)
		}
	}
	return issue(dir, fmt.Sprintf("node%d", id), c, now)
}

// CreateClient writes NAME.crt and NAME.key into dir, signed by the authority there. It replaces an earlier certificate of that name.
func CreateClient(dir, name string, days int, now time.Time) (Created, error) {
	return issue(dir, name, x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: now.AddDate(0, 0, days),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, now)
}

// readAuthority reads the authority of a directory. While one is replaced, ca.crt contains two: it is the one of ca.key.
func readAuthority(dir string) (tls.Certificate, error) {
	fail := func(err error) (tls.Certificate, error) {
		return tls.Certificate{}, fmt.Errorf("read certificate authority: %w", err)
	}
	bundle, err := readPEM(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return fail(err)
	}
	key, err := readPEM(filepath.Join(dir, "ca.key"))
	if err != nil {
		return fail(err)
	}
	ca, _, first := pairOf(bundle, key)
	for err = first; err != nil && len(bundle.blocks) > 1; {
		bundle.blocks = bundle.blocks[1:]
		ca, _, err = pairOf(bundle, key)
	}
	if err != nil {
		return fail(first)
	}
	return ca, nil
}

// issue signs a certificate with the authority of the directory.
func issue(dir, name string, c x509.Certificate, now time.Time) (Created, error) {
	ca, err := readAuthority(dir)
	if err != nil {
		return Created{}, err
	}
	if c.NotAfter.After(ca.Leaf.NotAfter) {
		return Created{}, fmt.Errorf("the certificate authority in %s expires on %s, before the new certificate", dir, ca.Leaf.NotAfter.Format(time.DateOnly))
	}
	c.KeyUsage = x509.KeyUsageDigitalSignature
	return write(dir, name, &ca, c, now)
}

// write creates a key and its certificate, which ca signs, or the key itself if ca is nil.
func write(dir, name string, ca *tls.Certificate, c x509.Certificate, now time.Time) (Created, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Created{}, fmt.Errorf("create key: %w", err)
	}
	c.NotBefore, c.BasicConstraintsValid = now.Add(-clockSkew), true
	parent, signer := &c, crypto.PrivateKey(key)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
	}
	der, err := x509.CreateCertificate(rand.Reader, &c, parent, &key.PublicKey, signer)
	if err != nil {
		return Created{}, fmt.Errorf("sign certificate: %w", err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Created{}, fmt.Errorf("encode key: %w", err)
	}
	made := Created{Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key"), Until: c.NotAfter}
	if ca != nil {
		if err := keepReplaced(made.Cert); err != nil {
			return Created{}, err
		}
	}
	if err := replaceFile(made.Key, 0o600, &pem.Block{Type: "PRIVATE KEY", Bytes: secret}); err != nil {
		return Created{}, err
	}
	return made, replaceFile(made.Cert, 0o644, &pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// replaceFile writes a file under another name and renames it, so that no reader sees a partial file.
func replaceFile(path string, mode os.FileMode, blocks ...*pem.Block) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".new*") // mode 0600
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	for _, b := range blocks {
		err = errors.Join(err, pem.Encode(f, b))
	}
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the first error is returned
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
