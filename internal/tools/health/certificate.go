package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// renewBefore is how long before its expiry a certificate should be renewed, if its node is too old to say.
const renewBefore = 30 * 24 * time.Hour

// judgeCertificates reports certificates that expire soon, and files that nodes cannot use. It sets the next steps itself.
func (s *Status) judgeCertificates(f *Facts) {
	for _, id := range f.ids() {
		info := f.Nodes[id].Info
		if info == nil || info.CertificateEndsMs == 0 {
			continue
		}
		f.Nodes[id].CertificateDays = max(0, daysUntil(f, info.CertificateEndsMs))
		ends := info.Certificates.Ends
		if len(ends) == 0 {
			ends = []chronikapi.CertificateEnd{{Setting: "tls.cert", Created: true, EndsMs: info.CertificateEndsMs, DueMs: info.CertificateEndsMs - renewBefore.Milliseconds()}}
		}
		for _, e := range ends {
			if f.Now.UnixMilli() > e.DueMs {
				s.add(certificateEnds(f, id, e))
			}
		}
		for _, p := range info.Certificates.Problems {
			s.add(certificateProblem(id, p))
		}
	}
}

func daysUntil(f *Facts, ms int64) int { return int(time.UnixMilli(ms).Sub(f.Now).Hours() / 24) }

// certificateEnds returns the finding for an overdue renewal. A node whose certificate has expired serves only the connections that are open.
func certificateEnds(f *Facts, id int32, e chronikapi.CertificateEnd) Finding {
	x := Finding{Code: CertificateEnds, Severity: Healthy, Nodes: []int32{id}}
	what, effect := fmt.Sprintf("the certificate of node %d", id), "it accepts no new connections"
	x.Next = fmt.Sprintf("renew the certificate in %s of node %d at its authority (docs/certificates.md)", cli.Printable(e.Setting), id)
	switch {
	case e.Authority != "":
		what, effect = fmt.Sprintf("the authority %s, on which %s of node %d depends,", e.Authority, e.Setting, id), "its certificates are refused"
		x.Next = "replace the authority (docs/certificates.md, Replace the authority)"
	case e.Setting != "tls.cert":
		what, effect = fmt.Sprintf("the certificate in %s of node %d", e.Setting, id), "clients refuse it"
	case e.Created:
		hosts := strings.Join(f.Nodes[id].Info.CertificateHosts, ",")
		x.Next = fmt.Sprintf("%s\nthen copy node%d.crt and node%d.key to node %d", cli.Ctl("cert create-node").With("--id", id).With("--host", hosts), id, id, id)
	}
	on := time.UnixMilli(e.EndsMs).UTC().Format(time.DateOnly)
	x.Text = fmt.Sprintf("%s expires in %s, on %s", what, Plural(daysUntil(f, e.EndsMs), "day"), on)
	if e.EndsMs <= f.Now.UnixMilli() {
		x.Severity, x.Text = Degraded, fmt.Sprintf("%s expired on %s: %s", what, on, effect)
	}
	return x
}

func certificateProblem(id int32, p chronikapi.CertificateProblem) Finding {
	x := Finding{Code: CertificateNotLoaded, Severity: Degraded, Nodes: []int32{id}, Text: fmt.Sprintf("node %d: %s", id, p.Text),
		Next: fmt.Sprintf("correct the file on node %d before you restart it; the node reads it again within seconds (docs/certificates.md)", id)}
	switch p.Kind {
	case chronikapi.CertificateUnfit:
		x.Code, x.Next = CertificateUnfit, fmt.Sprintf("give node %d a new certificate (docs/certificates.md, What a node needs)", id)
	case chronikapi.CertificateOtherList:
		x.Code, x.Severity = CertificateForeignList, Healthy
		x.Next = "remove the list if its authority is no longer in use; otherwise append that authority's certificate to the file of authorities"
	}
	return x
}
