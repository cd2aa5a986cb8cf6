package health

import (
	"fmt"
	"time"
)

// renewBefore is how long before its expiry a certificate should be renewed.
const renewBefore = 30 * 24 * time.Hour

// judgeCertificates reports nodes whose certificates expire soon. A node whose certificate has expired serves only the connections that are
// open.
func (s *Status) judgeCertificates(f *Facts) {
	for _, id := range f.ids() {
		info := f.Nodes[id].Info
		if info == nil || info.CertificateEndsMs == 0 {
			continue
		}
		ends := time.UnixMilli(info.CertificateEndsMs).UTC()
		left, on := ends.Sub(f.Now), ends.Format(time.DateOnly)
		f.Nodes[id].CertificateDays = max(0, int(left.Hours()/24))
		switch {
		case left <= 0:
			s.addNode(CertificateEnds, id, fmt.Sprintf("the certificate of node %d expired on %s: it accepts no new connections", id, on))
		case left < renewBefore:
			s.add(Finding{Code: CertificateEnds, Severity: Healthy, Nodes: []int32{id},
				Text: fmt.Sprintf("the certificate of node %d expires in %s, on %s", id, Plural(f.Nodes[id].CertificateDays, "day"), on)})
		}
	}
}
