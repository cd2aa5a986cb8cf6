package mirror

import (
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// confluentPrefix begins the id of each cluster of Confluent Cloud.
const confluentPrefix = "lkc-"

// checkHosted reports the access rules that a hosted source keeps outside its ACLs, where no request can read them (X1).
func (k *check) checkHosted(clusterID string) {
	switch {
	case k.client.Login().IAM:
		if k.wanted.ACLs { // MSK may list ACLs that it does not apply, and copying those could open access
			k.obstacles.add("Amazon MSK applies no ACLs to IAM identities: give --no-acls and create ACLs here, " +
				"or give the mirror a SCRAM or certificate login to copy the ACLs of such clients")
		}
		k.warnings.add("IAM policies are not copied, and no ACL locks IAM clients out of the source: at the cut-over, deny them kafka-cluster:WriteData")
	case strings.HasPrefix(clusterID, confluentPrefix):
		k.warnings.add("Confluent Cloud's role bindings and API keys are not copied, and it may refuse sizes and users to any login")
		if k.wanted.ACLs {
			k.warnings.add("Confluent Cloud lists accounts in ACLs by number, not as sa-...: copied ACLs, also those that deny, apply only to users with these numbers as names")
		}
	default:
		return
	}
	if !k.o.EnforcesACLs() || k.o.OpenWithoutACL() {
		k.warnings.add("the source keeps topics closed that have no ACL, but here every client can read their copies; see chronikctl cluster security enable --help")
	}
}

// checkNumericDenials warns of the DENY entries from Confluent Cloud that name an account by a number which is no user here.
func checkNumericDenials(im *metadata.Image, topics []string, warnings *findings) {
	topics = slices.Sorted(slices.Values(topics))
	checked := map[*metadata.Mirror]bool{nil: true}
	for _, topic := range topics {
		t := im.Topic(topic)
		if t == nil || checked[im.MirrorOf(t)] {
			continue
		}
		m := im.MirrorOf(t)
		if checked[m] = true; !strings.HasPrefix(m.SourceClusterID, confluentPrefix) {
			continue
		}
		for a := range im.MirrorACLs(m.ID) {
			name := strings.TrimPrefix(a.Principal, "User:")
			if a.Permission == metadata.PermissionDeny && strings.Trim(name, "0123456789") == "" && im.User(name) == nil &&
				(a.Resource != metadata.ACLTopic || len(matching(a.ACLPattern, topics)) > 0) {
				warnings.about(name, "copied DENY entries stop nobody here, because Confluent Cloud names these accounts by number: %s; "+
					"create the same entries for their users here")
			}
		}
	}
}
