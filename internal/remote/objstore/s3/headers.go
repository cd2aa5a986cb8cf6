package s3

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

var errNotEncrypted = lasting{errors.New("the server does not confirm that it has encrypted the object; enable encryption there, or remove store.encryption")}

// headers are added to a write. They implement encrypt.ServerSide, because the library has no other way to send aws:kms:dsse or an
// If-Match without quotes.
type headers map[string]string

// writeHeaders returns the headers of every write and copy.
func (c *Client) writeHeaders() headers {
	h := headers{}
	for name, value := range map[string]string{encrypt.SseGenericHeader: c.o.Encryption, encrypt.SseKmsKeyID: c.o.KMSKey, "X-Amz-Storage-Class": c.o.StorageClass} {
		if value != "" {
			h[name] = value
		}
	}
	return h
}

// Type implements encrypt.ServerSide.
func (headers) Type() encrypt.Type { return encrypt.S3 }

// Marshal implements encrypt.ServerSide.
func (h headers) Marshal(to http.Header) {
	for name, value := range h {
		to.Set(name, value)
	}
}

// ignoresEncryption reports whether a server has accepted an upload without the encryption that it asks for.
func ignoresEncryption(r *http.Request, answer *http.Response) bool {
	return answer.StatusCode == http.StatusOK && r.Header.Get(encrypt.SseGenericHeader) != "" && r.Header.Get("X-Amz-Copy-Source") == "" &&
		answer.Header.Get(encrypt.SseGenericHeader) == ""
}

// headerCodes are the codes with which servers and bucket policies refuse the headers of writeHeaders.
var headerCodes = []string{"AccessDenied", "NotImplemented", "InvalidArgument", "InvalidRequest", "InvalidStorageClass"}

// blameHeaders adds the settings to the explanation of a refused write, if they may be its cause.
func (c *Client) blameHeaders(op objstore.Op, cause, explained error) error {
	a, _ := errors.AsType[minio.ErrorResponse](cause)
	if !op.Changes() || op == objstore.OpDelete || len(c.writeHeaders()) == 0 || !slices.Contains(headerCodes, a.Code) && !strings.HasPrefix(a.Code, "KMS.") {
		return explained
	}
	return fmt.Errorf("%w; the cause may also be store.encryption, store.kms_key or store.storage_class", explained)
}
