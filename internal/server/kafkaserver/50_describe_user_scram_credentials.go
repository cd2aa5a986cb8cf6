package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeUserSCRAMCredentials, min: 0, max: 0}, (*adminAPIs).handleDescribeUserSCRAMCredentials)
}

// scramMechanisms are the mechanisms by their number in requests.
var scramMechanisms = map[int8]string{1: metadata.ScramSHA256, 2: metadata.ScramSHA512}

// handleDescribeUserSCRAMCredentials lists the SCRAM credentials of the named users, or of all users.
func (h *adminAPIs) handleDescribeUserSCRAMCredentials(_ *request, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	resp.ErrorMessage = new(string) // not null, as in Kafka
	im := h.image()
	if len(req.Users) == 0 {
		for u := range im.Users() {
			resp.Results = append(resp.Results, describeUser(u))
		}
		return resp
	}
	times := map[string]int{}
	for _, q := range req.Users {
		times[q.Name]++
	}
	for _, q := range req.Users {
		fail := func(e *kerr.Error, text string) {
			r := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
			r.User, r.ErrorCode, r.ErrorMessage = q.Name, e.Code, kmsg.StringPtr(printable(text+q.Name))
			resp.Results = append(resp.Results, r)
		}
		u := im.User(q.Name)
		switch {
		case times[q.Name] == 0: // was answered
		case times[q.Name] > 1:
			fail(kerr.DuplicateResource, "Cannot describe SCRAM credentials for the same user twice in a single request: ")
		case u == nil:
			fail(kerr.ResourceNotFound, "Attempt to describe a user credential that does not exist: ")
		default:
			resp.Results = append(resp.Results, describeUser(u))
		}
		times[q.Name] = 0
	}
	return resp
}

func describeUser(u *metadata.User) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	r := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	r.User, r.ErrorMessage = u.Name, new(string)
	for _, number := range []int8{1, 2} {
		if c, _, ok := u.Credential(scramMechanisms[number]); ok {
			i := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
			i.Mechanism, i.Iterations = number, c.Iterations
			r.CredentialInfos = append(r.CredentialInfos, i)
		}
	}
	return r
}
