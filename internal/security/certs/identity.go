package certs

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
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

// spelling is a way to write the values of a name that are of the string types T61String and BMPString.
type spelling int

const (
	asText   spelling = iota // the text that the authority meant
	asJava17                 // a BMPString of ASCII letters has a NUL before each
	asHex                    // #, and the encoded value in hexadecimal
)

// Subjects returns the distinguished name of a certificate's subject as Java writes it (RFC 2253), because Kafka's users know it in this form.
// pkix.Name differs in the order and in the names of rare attributes.
//
// A name with older string types has further spellings, which follow the first one: that of Java 17 if it is not the text, and last the
// hexadecimal one, under which nodes of earlier releases know the client.
func Subjects(c *x509.Certificate) ([]string, error) {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sequence); err != nil {
		return nil, fmt.Errorf("read subject of certificate: %w", err)
	}
	var names []string
	for _, how := range []spelling{asText, asJava17, asHex} {
		var sets []string
		for _, set := range slices.Backward(sequence) {
			var words []string
			for _, a := range set {
				words = append(words, a.spell(how))
			}
			sets = append(sets, strings.Join(words, "+"))
		}
		names = append(names, strings.Join(sets, ","))
	}
	return slices.Compact(names), nil
}

// text returns the value as text, and false if it is written in hexadecimal.
func (a *attribute) text(how spelling) (string, bool) {
	b, tag := a.Value.Bytes, a.Value.Tag
	var runes []rune
	switch {
	case tag == asn1.TagUTF8String || tag == asn1.TagPrintableString || tag == asn1.TagIA5String:
		return string(b), true
	case how == asHex || tag != asn1.TagT61String && tag != asn1.TagBMPString:
		return "", false
	case tag == asn1.TagT61String && utf8.Valid(b):
		return string(b), true
	case tag == asn1.TagT61String: // Latin-1 in practice. Java replaces these letters by U+FFFD, and so gives different clients one name
		for _, c := range b {
			runes = append(runes, rune(c))
		}
	default:
		for ; len(b) >= 2; b = b[2:] { // crypto/x509 has refused odd lengths and surrogates
			runes = append(runes, rune(binary.BigEndian.Uint16(b)))
		}
		if how == asJava17 && !slices.ContainsFunc(runes, func(r rune) bool { return r >= utf8.RuneSelf }) { // other bytes could spell any name
			return string(a.Value.Bytes), true
		}
	}
	return string(runes), true
}

func (a *attribute) spell(how spelling) string {
	name := attributeNames[a.Type.String()]
	value, ok := a.text(how)
	if name == "" || !ok {
		return cmp.Or(name, a.Type.String()) + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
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
