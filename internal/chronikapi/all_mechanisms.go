package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// AllMechanismsTag is a tagged field of AlterUserScramCredentials without a value. It lets the request change several credentials of a
// user, all or none. Brokers that do not know it answer DUPLICATE_RESOURCE for such a user, and change none.
const AllMechanismsTag = 20001

// HasAllMechanisms reports whether a request has AllMechanismsTag.
func HasAllMechanisms(req *kmsg.AlterUserSCRAMCredentialsRequest) (found bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { found = found || tag == AllMechanismsTag })
	return found
}
