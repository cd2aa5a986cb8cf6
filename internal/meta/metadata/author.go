package metadata

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// authorVersion is the first metadata.version whose log names the authors of changes.
const authorVersion = 2

const (
	// Anonymous is the principal of clients that have not authenticated.
	Anonymous = "User:ANONYMOUS"
	// AdminSocket is the principal of clients of a node's admin socket. It may do everything. Its type is not User, so no user can have it.
	AdminSocket = "Socket:admin"
)

// Author identifies the client that caused a change, and its reason (B11). The controller authorizes requests by it, so only the
// copy in the log is Bounded. It is not stored in images. The zero value stands for the cluster itself.
type Author struct {
	Principal string `json:"principal"`
	// ClientID is the client id that the client has chosen, and Address its host.
	ClientID string `json:"clientId,omitempty"`
	Address  string `json:"address,omitempty"`
	// Reason is the author's stated reason for the change.
	Reason string `json:"reason,omitempty"`
}

// Bounds of an author's fields in bytes. Each event of a change repeats them.
const (
	maxAuthorName   = 200
	maxAuthorReason = 500
)

// Bounded returns the author with its fields cut to the length that the log accepts.
func (a Author) Bounded() Author {
	cut := func(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
	return Author{Principal: cut(a.Principal, maxAuthorName), ClientID: cut(a.ClientID, maxAuthorName), Address: cut(a.Address, maxAuthorName),
		Reason: cut(a.Reason, maxAuthorReason)}
}

// IsCluster reports whether the cluster itself caused the change.
func (a Author) IsCluster() bool { return a == Author{} }

// Name returns the principal, or the client id of a client that has not authenticated.
func (a Author) Name() string {
	if a.Principal == Anonymous && a.ClientID != "" {
		return a.ClientID
	}
	return a.Principal
}

// String returns the author's name and address, such as "User:anna from 10.0.8.2", and "" for the cluster itself.
func (a Author) String() string {
	if a.Address == "" {
		return a.Name()
	}
	return a.Name() + " from " + a.Address
}

// Is reports whether name identifies the author: it is the principal, the client id, the address, or what String returns. A long name matches
// the part of it that the log has kept.
func (a Author) Is(name string) bool {
	cut := Author{Principal: name}.Bounded().Principal
	return cut != "" && (cut == a.Principal || cut == a.ClientID || name == a.Address || name == a.String())
}

// NamesAuthors reports whether changes proposed on this image may record their author in the log.
func (im *Image) NamesAuthors() bool { return im.cluster.MetadataVersion >= authorVersion }

func (a *Author) appendTo(dst []byte) []byte {
	w := jsonWriter{buf: append(dst, `,"by":{`...)}
	w.str("principal", a.Principal)
	for _, f := range [...]struct{ name, value string }{{"clientId", a.ClientID}, {"address", a.Address}, {"reason", a.Reason}} {
		if f.value != "" {
			w.str(f.name, f.value)
		}
	}
	return append(w.buf, '}')
}

// cutAuthor decodes the JSON object at the start of b.
func cutAuthor(b []byte) (a Author, rest []byte, err error) {
	if a, rest, ok := fastAuthor(b); ok {
		return a, rest, nil
	}
	d := json.NewDecoder(bytes.NewReader(b))
	var object json.RawMessage
	if err := d.Decode(&object); err != nil {
		return a, nil, fmt.Errorf("author: %w", err)
	}
	if err := strictUnmarshal(object, &a); err != nil {
		return a, nil, fmt.Errorf("author: %w", err)
	}
	return a, b[d.InputOffset():], nil
}
