package kafkaserver

import (
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/server/transport"
)

// principalsOf returns the principal of a client with a certificate, and then its aliases: the principals of the other spellings of its
// subject; see certs.Subjects. ACLs and super users apply under each of them.
//
// Quotas and the controller know a client by one principal only. That is the oldest spelling that has been granted anything.
func (s *Server) principalsOf(c *x509.Certificate) ([]string, error) {
	subjects, err := certs.Subjects(c)
	if err != nil {
		return nil, err
	}
	var all []string
	for i, subject := range subjects {
		if name, ok := s.names.Name(subject); ok && (name != "" || i == 0) && !slices.Contains(all, "User:"+name) {
			all = append(all, "User:"+name)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no rule of %s applies to %s", config.SSLPrincipalRules, subjects[0])
	}
	for i := len(all) - 1; i > 0; i-- {
		if s.granted(all[i]) {
			all[0], all[i] = all[i], all[0]
			break
		}
	}
	return all, nil
}

// granted reports whether a principal is a super user, or is named by an ACL that allows something or by a quota.
func (s *Server) granted(principal string) bool {
	im := s.image()
	if a := s.guard.authorizerAt(im); a != nil && slices.Contains(a.SuperUsers, principal) {
		return true
	}
	for set := range im.ACLs() {
		if slices.ContainsFunc(set.Entries, func(e metadata.ACLEntry) bool {
			return e.Principal == principal && e.Permission == metadata.PermissionAllow
		}) {
			return true
		}
	}
	for entity := range im.Quotas() {
		if "User:"+entity.User == principal {
			return true
		}
	}
	return false
}

// aliases returns the other principals of the request's client; see principalsOf.
func (r *request) aliases() []string {
	if r.conn == nil || r.conn.user != "" {
		return nil
	}
	if t, ok := r.conn.nc.(*transport.Encrypted); ok {
		return t.Aliases()
	}
	return nil
}
