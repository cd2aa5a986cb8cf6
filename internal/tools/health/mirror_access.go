package health

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// MirrorAccess is a difference in access between a mirror and its source (X19).
type MirrorAccess struct {
	Text  string `json:"text"`
	State string `json:"state"`
	// Remove says whether deleting or creating the ACL here corrects it. The ACL is empty if the user may not see it.
	Remove bool         `json:"remove"`
	ACL    metadata.ACL `json:"acl"`
}

func newMirrorAccess(a *chronikapi.MirrorAccess) MirrorAccess {
	return MirrorAccess{Text: a.Text, State: a.State, Remove: a.Remove, ACL: metadata.ACL{
		ACLPattern: metadata.ACLPattern{Resource: metadata.ACLResource(a.Resource), Type: metadata.PatternType(a.Pattern), Name: a.Name},
		ACLEntry:   metadata.ACLEntry{Principal: a.Principal, Host: a.Host, Operation: metadata.ACLOperation(a.Operation), Permission: metadata.Permission(a.Permission)}}}
}

func (m *Mirror) accessDiffers() Finding {
	const mostCommands = 3
	var texts, next []string
	for i := range m.Access {
		if a := &m.Access[i]; a.State == chronikapi.AccessOpen {
			if texts = append(texts, a.Text); len(next) < mostCommands {
				next = append(next, a.correction())
			}
		}
	}
	if len(texts) == 0 {
		return Finding{}
	}
	text := "access differs from the source's: " + texts[0]
	if len(texts) > 1 {
		text += fmt.Sprintf(", and %d more", len(texts)-1)
	}
	next = append(next, cli.Ctl("mirror accept").With("--mirror", m.Name).String()+"   (keeps the differences)")
	return Finding{Code: MirrorAccessDiffers, Text: text, Next: strings.Join(next, "\n")}
}

// correction returns the command that ends the difference.
func (a *MirrorAccess) correction() string {
	acl := a.ACL
	user, isUser := strings.CutPrefix(acl.Principal, "User:")
	kind := string(acl.Resource)
	if acl.Resource == metadata.ACLTransactionalID {
		kind = "txn"
	}
	resource, note := kind+"/"+acl.Name, ""
	if acl.Type == metadata.PatternPrefixed {
		resource += "*"
	}
	if strings.HasSuffix(resource, "*") || acl.Resource != metadata.ACLTopic {
		note = "   (also affects clients that have moved)"
	}
	switch {
	case acl.Name == "":
		return "chronikctl mirror status   (as a super user)"
	case !isUser, strings.HasPrefix(user, "User:"), strings.ContainsFunc(user+acl.Name+acl.Host, shellword.Control),
		acl.Type == metadata.PatternLiteral && acl.Name != metadata.Wildcard && strings.HasSuffix(acl.Name, "*"):
		return "correct it with kafka-acls.sh; the arguments of chronikctl cannot express this ACL"
	case a.Remove:
		return cli.Ctl("acl delete", user, string(acl.Operation), resource).String() + note
	}
	create := cli.Ctl("acl create", user, string(acl.Operation), resource)
	if acl.Permission == metadata.PermissionDeny {
		create = create.With("--deny")
	}
	if acl.Host != metadata.Wildcard {
		create = create.With("--host", acl.Host)
	}
	return create.String() + note
}
