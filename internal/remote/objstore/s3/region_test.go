package s3

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// No request is sent.
func TestRequestsGoToARegionThatTheLibraryLacks(t *testing.T) {
	k := &keys{value: credentials.Value{AccessKeyID: "id", SecretAccessKey: "secret", SessionToken: "token"}}
	signed := func(host, region string) *http.Request {
		r := http.Request{Method: http.MethodPut, Host: host, URL: &url.URL{Scheme: "https", Host: host, Path: "/a/owner"}, Header: http.Header{"If-Match": {"x"}}}
		return signer.SignV4(r, "id", "secret", "token", region)
	}
	for _, c := range []struct{ region, host, want string }{
		{"xx-new-1", "b." + fallbackHost, "b.s3.dualstack.xx-new-1.amazonaws.com"},
		{"xx-new-1", fallbackHost, "s3.dualstack.xx-new-1.amazonaws.com"},
		{"us-east-1", "b." + fallbackHost, "b." + fallbackHost},
		{"xx-new-1", "127.0.0.1:8333", "127.0.0.1:8333"},
	} {
		var got, want *http.Request
		for got == nil || got.Header.Get("X-Amz-Date") != want.Header.Get("X-Amz-Date") { // signatures contain the second
			var err error
			if got, err = (regional{region: c.region, keys: k}).relocate(signed(c.host, c.region)); err != nil {
				t.Fatal(err)
			}
			want = signed(c.want, c.region)
		}
		if got.URL.String() != want.URL.String() || got.Host != c.want || got.Header.Get("Authorization") != want.Header.Get("Authorization") {
			t.Errorf("%+v: got %s with %v", c, got.URL, got.Header)
		}
	}
}
