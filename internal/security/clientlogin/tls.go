package clientlogin

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/keystore"
)

// alternatives are the groups of settings that give the same thing in different forms.
var alternatives = [][]string{
	{"ssl.ca.location", "ssl.ca.pem", "ssl.truststore.location"},
	{"ssl.certificate.location", "ssl.certificate.pem", "ssl.keystore.location"},
	{"ssl.key.location", "ssl.key.pem", "ssl.keystore.location"},
}

// Override changes a setting, and removes its alternatives.
func Override(s map[string]string, name, value string) {
	for _, group := range alternatives {
		if slices.Contains(group, name) {
			for _, other := range group {
				delete(s, other)
			}
		}
	}
	s[name] = value
}

// TLS returns the TLS configuration that the settings ask for, or nil if their protocol has no TLS.
func TLS(s map[string]string) (cfg *tls.Config, err error) {
	if !strings.HasSuffix(Protocol(s), "ssl") {
		return nil, nil
	}
	for _, group := range alternatives {
		if given := slices.DeleteFunc(slices.Clone(group), func(name string) bool { return s[name] == "" }); len(given) > 1 {
			return nil, fmt.Errorf("%s and %s cannot be combined", given[0], given[1])
		}
	}
	cfg = &tls.Config{}
	if cfg.MinVersion, cfg.MaxVersion, err = tlsVersions(s["ssl.enabled.protocols"]); err != nil {
		return nil, err
	}
	if cfg.RootCAs, err = authorities(s); err != nil {
		return nil, fmt.Errorf("read authorities: %w", err)
	}
	if cfg.Certificates, err = identity(s); err != nil {
		return nil, fmt.Errorf("load the client's certificate: %w", err)
	}
	return cfg, setVerification(cfg, s)
}

// tlsVersions returns the oldest and the newest version in a list. 0 stands for the newest that there is.
func tlsVersions(list string) (oldest, newest uint16, err error) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	switch has12, has13 := slices.Contains(names, "TLSv1.2"), slices.Contains(names, "TLSv1.3"); {
	case len(names) == 0, has12 && has13:
		return tls.VersionTLS12, 0, nil
	case has12:
		return tls.VersionTLS12, tls.VersionTLS12, nil
	case has13:
		return tls.VersionTLS13, 0, nil
	}
	return 0, 0, errors.New("ssl.enabled.protocols must include TLSv1.2 or TLSv1.3")
}

func setVerification(cfg *tls.Config, s map[string]string) error {
	if v := s["enable.ssl.certificate.verification"]; v != "" {
		verify, err := strconv.ParseBool(v)
		if err != nil {
			return errors.New("enable.ssl.certificate.verification must be true or false")
		}
		cfg.InsecureSkipVerify = !verify
	}
	switch algorithm := strings.ToLower(s["ssl.endpoint.identification.algorithm"]); {
	case algorithm != "" && algorithm != "https" && algorithm != "none":
		return errors.New("ssl.endpoint.identification.algorithm must be https or none")
	case algorithm == "none" && !cfg.InsecureSkipVerify:
		cfg.InsecureSkipVerify = true // the only way to leave out the name; the chain is checked below
		cfg.VerifyConnection = func(state tls.ConnectionState) error {
			between := x509.NewCertPool()
			for _, c := range state.PeerCertificates[1:] { // a client's handshake fails without a certificate
				between.AddCert(c)
			}
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: cfg.RootCAs, Intermediates: between})
			return err
		}
	}
	return nil
}

// authorities returns whom to trust, or nil for the authorities of the system.
func authorities(s map[string]string) (*x509.CertPool, error) {
	switch {
	case s["ssl.ca.location"] != "":
		pool, _, err := certs.ReadAuthorities(s["ssl.ca.location"]) // see Skipped
		return pool, err
	case s["ssl.ca.pem"] != "":
		pool, err := keystore.Authorities([]byte(s["ssl.ca.pem"]), "")
		return pool, from("the text in the settings", err)
	case s["ssl.truststore.location"] != "":
		data, password, err := readStore(s, "ssl.truststore")
		if err != nil {
			return nil, err
		}
		pool, err := keystore.Authorities(data, password)
		return pool, from(s["ssl.truststore.location"], err)
	}
	return nil, nil
}

// identity returns the client's certificate, if it has one.
func identity(s map[string]string) ([]tls.Certificate, error) {
	keyPassword, err := secret(s["ssl.key.password"])
	if err != nil {
		return nil, err
	}
	cert, key := s["ssl.certificate.location"], s["ssl.key.location"]
	var data []byte
	var source, password string
	switch inline := s["ssl.certificate.pem"]+s["ssl.key.pem"] != ""; {
	case s["ssl.keystore.location"] != "":
		source = s["ssl.keystore.location"]
		data, password, err = readStore(s, "ssl.keystore")
	case !inline && cert+key == "":
		return nil, nil
	case !inline && keyPassword == "":
		pair, _, err := certs.ReadPair(cert, key)
		return []tls.Certificate{pair}, err
	default:
		source = "the certificate with its key"
		data, err = joinPEM(s["ssl.certificate.pem"]+"\n"+s["ssl.key.pem"], slices.Compact([]string{cert, key}))
	}
	if err != nil {
		return nil, err
	}
	pair, err := keystore.Identity(data, password, keyPassword)
	return []tls.Certificate{pair}, from(source, err)
}

// readStore returns the content and the password of ssl.truststore or ssl.keystore.
func readStore(s map[string]string, store string) (data []byte, password string, err error) {
	if data, err = keystore.Read(s[store+".location"]); err == nil {
		password, err = secret(s[store+".password"])
	}
	return data, password, err
}

// joinPEM returns a text, followed by the files whose paths are not empty.
func joinPEM(text string, paths []string) ([]byte, error) {
	all := []byte(text)
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return p == "" }) {
		data, err := keystore.Read(path)
		if err != nil {
			return nil, err
		}
		all = append(append(all, '\n'), data...)
	}
	return all, nil
}

func from(source string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

// Skipped describes the parts of the PEM files that cannot be used. They are no error, because the rest may be all that is needed. Files
// that cannot be read at all are left to TLS and Mechanisms.
func Skipped(s map[string]string) (all []string) {
	for _, key := range []string{"ssl.ca.location", "ssl.certificate.location", ProviderCA} {
		if path := s[key]; path != "" {
			if _, skipped, err := certs.ReadAuthorities(path); err == nil && skipped != "" {
				all = append(all, string(skipped))
			}
		}
	}
	return all
}
