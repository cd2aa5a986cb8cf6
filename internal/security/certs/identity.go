package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// nodeURI returns the URI that a node's certificate contains.
func nodeURI(id int32) *url.URL {
	return &url.URL{Scheme: "chronik", Host: "node", Path: "/" + strconv.Itoa(int(id))}
}

// NodeID returns the node that a verified certificate belongs to. It returns false for certificates of clients.
func NodeID(c *x509.Certificate) (int32, bool) {
	for _, u := range c.URIs {
		text, ok := strings.CutPrefix(u.String(), "chronik://node/")
		if !ok {
			continue
		}
		id, err := strconv.ParseInt(text, 10, 32)
		return int32(id), err == nil && id >= 0 && text == strconv.FormatInt(id, 10)
	}
	return 0, false
}

// Hosts returns the names and IP addresses that a certificate is for, as CreateNode takes them.
func Hosts(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

type attributeSET []attribute // the suffix makes encoding/asn1 decode a SET

// attributeNames are those of RFC 2253. Others are written as numbers.
var attributeNames = map[string]string{"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC"}

// Subject returns the distinguished name of a certificate's subject as Java writes it (RFC 2253), because Kafka's users know it in this form.
// pkix.Name differs in the order and in the names of rare attributes.
func Subject(c *x509.Certificate) (string, error) {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sequence); err != nil {
		return "", fmt.Errorf("read subject of certificate: %w", err)
	}
	var sets []string
	for _, set := range slices.Backward(sequence) {
		var words []string
		for _, a := range set {
			words = append(words, a.String())
		}
		sets = append(sets, strings.Join(words, "+"))
	}
	return strings.Join(sets, ","), nil
}

func (a *attribute) String() string {
	name := attributeNames[a.Type.String()]
	if name == "" {
		return a.Type.String() + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	if !slices.Contains([]int{asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String}, a.Value.Tag) {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	value := string(a.Value.Bytes)
	first, end := len(value)-len(strings.TrimLeft(value, " ")), len(strings.TrimRight(value, " "))
	var b strings.Builder
	for i, r := range value {
		if r == 0 {
			b.WriteString(`\00`)
			continue
		}
		if strings.ContainsRune(`,=+<>#;"\`, r) || i < first || i >= end {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return name + "=" + b.String()
}
