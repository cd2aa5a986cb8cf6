package cluster

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// checkPasswords finds the users whose passwords were set before digests became random. Readers of the metadata log can test guesses at
// them until metadata.version 4 is finalized, and afterwards with what they have read before.
func checkPasswords(x *examination) diagnosis {
	if x.image == nil {
		return skippedFor(x.imageErr)
	}
	result, can := checkNote, "could test guesses at the password of user %s until metadata.version %d was finalized"
	next := cli.Ctl("user passwd", "USER").String()
	if x.image.Cluster().MetadataVersion < metadata.RandomDigestsVersion {
		result, can = checkProblem, "can test guesses at the password of user %s until metadata.version %d is finalized"
		next = cli.Ctl("cluster upgrade").With("--finalize").String() + "\nthen, for each of these users: " + next
	}
	var found []string
	for u := range x.image.Users() {
		if slices.ContainsFunc(u.Credentials, func(c metadata.Credential) bool { return c.DigestKind != metadata.DigestRandom }) {
			found = append(found, "whoever may describe the cluster "+fmt.Sprintf(can, u.Name, metadata.RandomDigestsVersion))
		}
	}
	return judge(result, next, found)
}

// checkACLHosts finds ACLs that never apply, because their host is not an address. Only a denial that fails is a problem.
func checkACLHosts(x *examination) diagnosis {
	if x.image == nil {
		return skippedFor(x.imageErr)
	}
	result := checkNote
	var found []string
	for set := range x.image.ACLs() {
		for _, e := range set.Entries {
			if authz.HostCanMatch(e.Host) {
				continue
			}
			found = append(found, "this ACL matches no client: "+metaclient.ACLText(metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}))
			if e.Permission == metadata.PermissionDeny {
				result = checkProblem
			}
		}
	}
	return judge(result, "delete these ACLs, and create one for each IP address: "+cli.Ctl("acl create").With("--help").String(), found)
}
