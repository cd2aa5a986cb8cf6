package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// lasting is an error that another attempt would get too.
type lasting struct{ error }

// Unwrap returns the cause.
func (l lasting) Unwrap() error { return l.error }

var (
	errNotImplemented = errors.New("the server does not support the request")

	errNoRanges   = lasting{errors.New("the server, or a proxy before it, ignores the Range header")}
	errBadListing = lasting{errors.New("the server does not list the objects that were asked for, in the order of their names")}
	errNotS3      = lasting{errors.New("the answer is a web page, not one of S3; check store.endpoint and its port")}
)

// The codes of S3's errors that need the same advice.
var (
	wrongKeys   = []string{"InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "InvalidSecurity"}
	expiredKeys = []string{"ExpiredToken", "TokenRefreshRequired"}
	wrongRegion = []string{"AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException"}
	noSpace     = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull", "InsufficientCapacity"}
	passing     = []string{"RequestTimeout", "BadDigest", "IncompleteBody", "ConditionalRequestConflict", "OperationAborted", "InternalError"}
)

// rights are the actions of an IAM policy that each method needs.
var rights = map[objstore.Op]string{
	objstore.OpPut:     "s3:PutObject",
	objstore.OpReplace: "s3:PutObject and s3:GetObject",
	objstore.OpCopy:    "s3:PutObject, and s3:GetObject for the source",
	objstore.OpRead:    "s3:GetObject, and s3:ListBucket to see that an object is missing",
	objstore.OpReadAt:  "s3:GetObject, and s3:ListBucket to see that an object is missing",
	objstore.OpList:    "s3:ListBucket",
	objstore.OpFolders: "s3:ListBucket",
	objstore.OpDelete:  "s3:DeleteObject",
}

// explain returns whether another attempt may succeed, and an error that names the cause and what to do.
func (s *Store) explain(op objstore.Op, err error) (again bool, _ error) {
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return s.explainAnswer(op, answer)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok && !errors.Is(err, objstore.ErrDenied) {
		err = fmt.Errorf("reach %s: %w", s.c.o.Endpoint, failed.Err)
	}
	_, lasts := errors.AsType[lasting](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case untrusted:
		return false, fmt.Errorf("%w; name the server's authority in store.ca, and use a name from its certificate in store.endpoint", err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return false, fmt.Errorf("%w; for a server without TLS, store.endpoint begins with http://", err)
	}
	return !lasts && !errors.Is(err, objstore.ErrSize) && !errors.Is(err, objstore.ErrDenied), err
}

func (s *Store) explainAnswer(op objstore.Op, a minio.ErrorResponse) (again bool, _ error) {
	said := fmt.Sprintf("status %d, %.240q", a.StatusCode, a.Code+": "+a.Message)
	unsupported := a.StatusCode == http.StatusNotImplemented || a.Code == "NotImplemented"
	switch {
	case a.Code == "NoSuchBucket":
		return false, fmt.Errorf("%w: create the bucket %s at %s, or correct its name", objstore.ErrNoBucket, s.bucket, s.c.o.Endpoint)
	case op == objstore.OpReplace && (a.Code == "NoSuchKey" || a.StatusCode == http.StatusPreconditionFailed):
		return false, objstore.ErrChanged
	case op == objstore.OpReplace && (unsupported || a.StatusCode == http.StatusBadRequest && strings.Contains(strings.ToLower(a.Message), "-match")):
		return false, fmt.Errorf("%w (%s); upgrade the server, or use another one", objstore.ErrNoConditions, said)
	case unsupported:
		return false, fmt.Errorf("%w (%s)", errNotImplemented, said)
	case a.Code == "NoSuchKey":
		return false, objstore.ErrNotFound
	case a.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return false, fmt.Errorf("%w: it ends before the range", objstore.ErrSize)
	case slices.Contains(noSpace, a.Code) || a.StatusCode == http.StatusInsufficientStorage:
		return false, fmt.Errorf("%w: raise the quota of the bucket %s, or delete backups (%s)", objstore.ErrFull, s.bucket, said)
	case a.Code == "RequestTimeTooSkewed":
		return false, fmt.Errorf("%w: the clocks of this node and the server differ; synchronize them (%s)", objstore.ErrDenied, said)
	case a.Region != "" && a.Region != s.c.o.Region && a.StatusCode < http.StatusInternalServerError && a.StatusCode != http.StatusForbidden:
		return false, fmt.Errorf("%w: the bucket is in another region; set store.region = %.63q (%s)", objstore.ErrDenied, a.Region, said)
	case slices.Contains(wrongRegion, a.Code) || a.StatusCode == http.StatusMovedPermanently:
		return false, fmt.Errorf("%w: check store.region, which is %s, and store.endpoint (%s)", objstore.ErrDenied, s.c.o.Region, said)
	case slices.Contains(wrongKeys, a.Code):
		return false, fmt.Errorf("%w: the server does not accept the credentials; correct %s (%s)", objstore.ErrDenied, s.c.keys, said)
	case slices.Contains(expiredKeys, a.Code):
		return false, fmt.Errorf("%w: the credentials have expired; renew %s (%s)", objstore.ErrDenied, s.c.keys, said)
	case a.Code == "InvalidObjectState":
		return false, fmt.Errorf("the object is archived; restore it, and remove the bucket's lifecycle rule that archives objects (%s)", said)
	case a.StatusCode == http.StatusForbidden || a.StatusCode == http.StatusUnauthorized:
		return false, fmt.Errorf("%w: %s must allow %s (%s)", objstore.ErrDenied, s.c.keys, rights[op], said)
	case a.Code == "SlowDown" || a.StatusCode == http.StatusTooManyRequests:
		return true, fmt.Errorf("the server throttles requests (%s)", said)
	}
	again = a.StatusCode >= http.StatusInternalServerError || slices.Contains(passing, a.Code) ||
		slices.Contains([]int{http.StatusRequestTimeout, http.StatusConflict}, a.StatusCode)
	return again, fmt.Errorf("%s has answered with %s", s.c.o.Endpoint, said)
}
