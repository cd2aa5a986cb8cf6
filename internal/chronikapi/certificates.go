package chronikapi

// Certificates is the state of a node's certificate files.
type Certificates struct {
	Ends     []CertificateEnd
	Problems []CertificateProblem
}

// CertificateEnd says when a certificate that the node depends on expires.
type CertificateEnd struct {
	Setting string // whose file depends on it, such as tls.cert
	// Authority is the name of the authority that expires, or "" for the certificate in that file itself.
	Authority string
	// Created is set if chronikctl has created the certificate, and can therefore renew it.
	Created bool
	// EndsMs is when it expires, and DueMs from when on its renewal is overdue, in Unix milliseconds.
	EndsMs, DueMs int64
}

// CertificateProblem is something that is wrong with a node's certificate files.
type CertificateProblem struct {
	Kind string // one of the constants below; later releases may add others
	Text string // names the file and the cause
}

// The kinds of CertificateProblem.
const (
	CertificateNotLoaded = "not-loaded"   // a file, or a part of it, is not in use
	CertificateUnfit     = "unfit"        // the certificate in use is one that others refuse
	CertificateOtherList = "foreign-list" // a revocation list is of an authority that the node does not know
)

func (c *Certificates) fields(w *wire) {
	list(w, &c.Ends, func(w *wire, e *CertificateEnd) {
		w.string(&e.Setting)
		w.string(&e.Authority)
		w.bool(&e.Created)
		w.i64(&e.EndsMs)
		w.i64(&e.DueMs)
	})
	list(w, &c.Problems, func(w *wire, p *CertificateProblem) {
		w.string(&p.Kind)
		w.string(&p.Text)
	})
}
