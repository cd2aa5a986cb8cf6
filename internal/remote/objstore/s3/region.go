package s3

import (
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// The library has a list of Amazon's regions. For any other it sends the request to this host, whatever the endpoint is.
const (
	fallbackRegion = "us-east-1"
	fallbackHost   = "s3.dualstack." + fallbackRegion + ".amazonaws.com"
)

// regional sends such a request to the host of its region.
type regional struct {
	next   http.RoundTripper
	region string
	keys   *keys
}

// RoundTrip implements http.RoundTripper.
func (t regional) RoundTrip(r *http.Request) (*http.Response, error) {
	r, err := t.relocate(r)
	if err != nil {
		return nil, err
	}
	return t.next.RoundTrip(r)
}

// relocate returns r if its host is right. Otherwise it signs a copy again, because the signature covers the host.
func (t regional) relocate(r *http.Request) (*http.Request, error) {
	bucket, fellBack := strings.CutSuffix(r.URL.Host, fallbackHost) // "" if the bucket is in the path
	if !fellBack || t.region == fallbackRegion {
		return r, nil
	}
	v, err := t.keys.Retrieve()
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Host = bucket + strings.Replace(fallbackHost, fallbackRegion, t.region, 1)
	r.URL.Host = r.Host
	r.Header.Del("X-Amz-Security-Token") // the keys may have been reloaded since
	return signer.SignV4(*r, v.AccessKeyID, v.SecretAccessKey, v.SessionToken, t.region), nil
}
