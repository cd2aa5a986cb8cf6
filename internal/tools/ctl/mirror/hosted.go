package mirror

import (
	"regexp"
	"slices"
)

// mskAddress matches the brokers of Amazon MSK.
var mskAddress = regexp.MustCompile(`\.kafka(-serverless)?\.[a-z0-9-]+\.amazonaws\.com(\.cn)?:[0-9]+$`)

// lockoutCaveat says whom a lock-out does not stop on a source, or returns "". Its clients may use IAM whatever the mirror's login is.
func lockoutCaveat(bootstrap []string) string {
	if !slices.ContainsFunc(bootstrap, mskAddress.MatchString) {
		return ""
	}
	return "on Amazon MSK, no ACL stops a producer that logs in with IAM: deny it kafka-cluster:WriteData in its policy"
}
