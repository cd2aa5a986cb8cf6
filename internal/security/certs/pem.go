package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/textfile"
)

// The types of PEM blocks.
const (
	certificateBlock = "CERTIFICATE"
	listBlock        = "X509 CRL"
)

// Skipped describes the parts of a PEM file that cannot be used, with the file and the line of the first one. It is empty if there are none.
type Skipped string

// pemFile is a file that is split into its blocks. pem.Decode alone would pass over a damaged block without an error.
type pemFile struct {
	path   string
	text   []byte
	blocks []block
	first  string // the first part that cannot be used
	others int    // how many follow it
}

type block struct {
	*pem.Block
	line int
}

var (
	// savedForms undoes what editors, web pages and the concatenation of files add. It keeps the numbers of the lines.
	savedForms = strings.NewReplacer("\r\n", "\n", "\r", "\n", textfile.Mark, "", "\u00a0", " ", "\u200b", "")
	// boundary matches what remains of the first or last line of a block.
	boundary = regexp.MustCompile(`(BEGIN|END) [A-Z0-9 ]*(CERTIFICATE|KEY|CRL)`)
)

func readPEM(path string) (*pemFile, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	return splitPEM(path, text), nil
}

// splitPEM finds the blocks in a text. Blocks may be indented, and text between them is a comment.
func splitPEM(path string, text []byte) *pemFile {
	f := &pemFile{path: path, text: text}
	var open []byte // the block so far
	number, begin := 0, 0
	for line := range strings.Lines(savedForms.Replace(string(text))) {
		number++
		if open == nil && strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		for part := range strings.Lines(strings.ReplaceAll(line, "----------BEGIN ", "-----\n-----BEGIN ")) { // after a file without a last newline
			switch part = strings.TrimSpace(part); {
			case strings.HasPrefix(part, "-----BEGIN "):
				if open != nil {
					f.skip(begin, "the block has no END line")
				}
				open, begin = []byte(part+"\n"), number
			case open != nil && strings.HasPrefix(part, "-----END "):
				if b, _ := pem.Decode(append(open, part...)); b != nil {
					f.blocks = append(f.blocks, block{b, begin})
				} else {
					f.skip(begin, "the block is damaged")
				}
				open = nil
			case open != nil:
				open = append(open, part+"\n"...)
			case boundary.MatchString(part):
				f.skip(number, "the block's BEGIN line is missing or damaged")
			case strings.Contains(part, "B\x00E\x00G\x00I\x00N"):
				f.skip(number, "the block is UTF-16: "+textfile.ErrEncoding.Error())
			}
		}
	}
	if open != nil {
		f.skip(begin, "the block has no END line")
	}
	return f
}

func (f *pemFile) skip(line int, cause string) {
	if f.first != "" {
		f.others++
		return
	}
	f.first = fmt.Sprintf("%s, line %d: %s", f.path, line, cause)
}

func (f *pemFile) skipped() Skipped {
	if f.others > 0 {
		return Skipped(fmt.Sprintf("%s (and %d more)", f.first, f.others))
	}
	return Skipped(f.first)
}

// lacks returns the error for a file without what it should contain.
func (f *pemFile) lacks(what string) error {
	switch {
	case f.first != "":
		return errors.New(string(f.skipped()))
	case f.binary():
		return fmt.Errorf("%s: the file is binary, such as DER or PKCS #12: convert it to PEM", f.path)
	}
	return fmt.Errorf("%s: no %s in it", f.path, what)
}

func (f *pemFile) binary() bool {
	const sequence = 0x30 // of ASN.1
	return len(f.blocks) == 0 && len(f.text) > 1 && f.text[0] == sequence && f.text[1] >= 0x80
}

// certificates returns the certificates in the file, at least one. The file may contain a key too.
func (f *pemFile) certificates() ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for _, b := range f.blocks {
		if strings.HasSuffix(b.Type, " KEY") || strings.HasSuffix(b.Type, " PARAMETERS") {
			continue
		}
		if b.Type != certificateBlock || len(b.Headers) > 0 {
			f.skip(b.line, fmt.Sprintf("the block %.40q is not a plain certificate", b.Type))
		} else if c, err := x509.ParseCertificate(b.Bytes); err != nil {
			f.skip(b.line, err.Error())
		} else {
			all = append(all, c)
		}
	}
	if len(all) == 0 {
		return nil, f.lacks("certificate")
	}
	return all, nil
}

// privateKey returns the first private key in the file, in PEM.
func (f *pemFile) privateKey() ([]byte, error) {
	for _, b := range f.blocks {
		if !strings.HasSuffix(b.Type, "PRIVATE KEY") {
			continue
		}
		if strings.Contains(b.Type+b.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("%s, line %d: the key is encrypted: remove its password with openssl pkey", f.path, b.line)
		}
		return pem.EncodeToMemory(b.Block), nil
	}
	return nil, f.lacks("private key")
}

// pairOf returns a certificate with its key, and the certificates in its file, its own first.
func pairOf(cert, key *pemFile) (tls.Certificate, []*x509.Certificate, error) {
	chain, err := cert.certificates()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	var clean []byte
	for _, c := range chain {
		clean = append(clean, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.Raw})...)
	}
	secret, err := key.privateKey()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	pair, err := tls.X509KeyPair(clean, secret)
	switch {
	case err == nil:
		return pair, chain, nil
	case cert.first != "": // the key's certificate may be the damaged one
		return pair, nil, cert.lacks("certificate")
	}
	return pair, nil, fmt.Errorf("%s and the first certificate in %s: %w", key.path, cert.path, err)
}

// ReadPair reads a certificate, which may be followed by those of its authorities, and its private key. Both may be in one file.
func ReadPair(certPath, keyPath string) (tls.Certificate, Skipped, error) {
	cert, err := readPEM(certPath)
	if err != nil {
		return tls.Certificate{}, "", err
	}
	key, err := readPEM(keyPath)
	if err != nil {
		return tls.Certificate{}, "", err
	}
	pair, _, err := pairOf(cert, key)
	return pair, cert.skipped(), err
}

// ReadAuthorities reads a file of authorities to trust. It fails if there is none. The caller has to report what was skipped.
func ReadAuthorities(path string) (*x509.CertPool, Skipped, error) {
	f, err := readPEM(path)
	if err != nil {
		return nil, "", err
	}
	all, err := f.certificates()
	if err != nil {
		return nil, "", err
	}
	return poolOf(all), f.skipped(), nil
}

// AuthoritiesFor returns the file that a client has to trust to accept the certificate in certPath: the first of the candidates that has its
// authority, or "" for the authorities of the system. If it is none of them, it is certPath itself.
func AuthoritiesFor(certPath string, candidates ...string) string {
	var chain []*x509.Certificate
	f, err := readPEM(certPath)
	if err == nil {
		chain, err = f.certificates()
	}
	if err != nil {
		return certPath // whoever reads it reports the error
	}
	accepts := func(b *bundle) bool {
		_, err := b.verify(chain, x509.ExtKeyUsageServerAuth, time.Now())
		return err == nil
	}
	for _, path := range candidates {
		if b, err := loadBundle(path, nil); err == nil && accepts(b) {
			return path
		}
	}
	if accepts(&bundle{}) { // without a pool, those of the system apply
		return ""
	}
	return certPath
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// lists returns the revocation lists in the file, which may also be a single one in DER, as authorities publish it. Any damage is an error,
// because it could hide a revocation.
func (f *pemFile) lists() ([]*x509.RevocationList, error) {
	if f.binary() {
		l, err := x509.ParseRevocationList(f.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.path, err)
		}
		return []*x509.RevocationList{l}, nil
	}
	var all []*x509.RevocationList
	for _, b := range f.blocks {
		if l, err := x509.ParseRevocationList(b.Bytes); err == nil {
			all = append(all, l)
		} else if b.Type == listBlock {
			f.skip(b.line, err.Error())
		} else {
			f.skip(b.line, fmt.Sprintf("the block %.40q is not a revocation list", b.Type))
		}
	}
	if f.first != "" || len(all) == 0 && len(bytes.TrimSpace(f.text)) > 0 {
		return nil, f.lacks("revocation list")
	}
	return all, nil
}
