package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestCertificateFindings(t *testing.T) {
	now := threeNodes().Now
	in := func(days int) int64 { return now.AddDate(0, 0, days).UnixMilli() }
	fine := chronikapi.CertificateEnd{Setting: "tls.cert", EndsMs: in(20), DueMs: in(15)}
	ends := func(e chronikapi.CertificateEnd, days int) chronikapi.Certificates {
		e.EndsMs, e.DueMs = in(days), in(-5)
		return chronikapi.Certificates{Ends: []chronikapi.CertificateEnd{fine, e}}
	}
	problem := func(kind string) chronikapi.Certificates {
		return chronikapi.Certificates{Ends: []chronikapi.CertificateEnd{fine}, Problems: []chronikapi.CertificateProblem{{Kind: kind, Text: "the cause"}}}
	}
	for _, c := range []struct {
		reported   chronikapi.Certificates
		state      State
		code       Code
		text, next string
	}{
		{chronikapi.Certificates{Ends: []chronikapi.CertificateEnd{fine}}, Healthy, "", "", ""},
		{ends(chronikapi.CertificateEnd{Setting: "tls.cert", Created: true}, 2), Healthy, CertificateEnds, "the certificate of node 2 expires in 2 days", "cert create-node --id 2"},
		{ends(chronikapi.CertificateEnd{Setting: "tls.cert"}, 2), Healthy, CertificateEnds, "expires in 2 days", "at its authority"},
		{ends(chronikapi.CertificateEnd{Setting: "tls.cert", Authority: "CN=issuing"}, 2), Healthy, CertificateEnds, "the authority CN=issuing", "replace the authority"},
		{ends(chronikapi.CertificateEnd{Setting: "tls.clients.cert", Created: true}, -1), Degraded, CertificateEnds, "tls.clients.cert of node 2 expired", "in tls.clients.cert"},
		{problem(chronikapi.CertificateNotLoaded), Degraded, CertificateNotLoaded, "node 2: the cause", "correct the file"},
		{problem("of a later release"), Degraded, CertificateNotLoaded, "node 2: the cause", "correct the file"},
		{problem(chronikapi.CertificateUnfit), Degraded, CertificateUnfit, "node 2: the cause", "a new certificate"},
		{problem(chronikapi.CertificateOtherList), Healthy, CertificateForeignList, "node 2: the cause", "remove the list"},
	} {
		f := threeNodes()
		f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, CertificateEndsMs: fine.EndsMs, CertificateHosts: []string{"b2"}, Certificates: c.reported})
		s := Judge(f)
		x := s.Finding(c.code, 2)
		if s.State != c.state || len(s.Findings) != min(len(c.code), 1) || c.code != "" && (x == nil || !strings.Contains(x.Text, c.text) || !strings.Contains(x.Next, c.next)) {
			t.Errorf("%+v: %s, %+v", c.reported, s.State, s.Findings)
		}
	}
}
