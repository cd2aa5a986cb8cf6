package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

// storeSpeedupVariable shortens the intervals of uploads, backups and sweeps for tests with real processes.
const storeSpeedupVariable = "CHRONIK_TEST_STORE_SPEEDUP"

// storeOpener holds what the stores of a node share.
type storeOpener struct {
	buckets *s3.Client     // nil without store.credentials
	others  objstore.Slots // of other directories, which must not block this node's if they hang
}

// openObjects opens the store of [store], if there is one. It does not touch the store, which may hang.
func (n *Node) openObjects() (err error) {
	n.remote.speedup = n.speedup(storeSpeedupVariable, "the store")
	s := &n.c.Store
	if !s.Enabled() {
		return nil
	}
	if s.Credentials != "" {
		buckets, err := newBuckets(n.c, n.logger)
		if err != nil {
			return err
		}
		n.remote.opener.buckets = buckets
		n.onStop("object store", func(context.Context) error {
			buckets.Close()
			return nil
		})
	}
	n.remote.opener.others = objstore.NewSlots()
	n.remote.objects, err = n.remote.opener.open(s.URL, objstore.DirOptions{Create: n.mayCreateStore, Witness: n.storeWitness})
	return err
}

// newBuckets reads the files that [store] names. It sends no request.
func newBuckets(c *config.Config, logger *slog.Logger) (*s3.Client, error) {
	s := &c.Store
	return s3.NewClient(s3.Options{Endpoint: s.Endpoint, Region: s.Region, CA: s.CA, KeysFile: s.Credentials,
		Instance: s.Credentials == config.InstanceCredentials, AnyMode: slices.Contains(c.Insecure, "key"), Logger: logger,
		Encryption: s.Encryption, KMSKey: s.KMSKey, StorageClass: s.StorageClass, UploadRate: s.UploadRate})
}

// CheckStoreFiles returns the error with which the files of [store] would prevent a start. It does not touch the store.
func CheckStoreFiles(c *config.Config) error {
	if !c.Store.Enabled() || c.Store.Credentials == "" {
		return nil
	}
	buckets, err := newBuckets(c, nil)
	if err == nil {
		buckets.Close()
	}
	return err
}

// mayCreateStore reports whether a missing directory is new rather than lost (S6).
func (n *Node) mayCreateStore() bool { return n.meta.Image().Store() == nil }

// storeWitness returns the object owner once it was created. Uploads share a check of it, which an unmount can overtake (S6).
func (n *Node) storeWitness() string {
	if n.mayCreateStore() {
		return ""
	}
	return owner.Name(n.id.ClusterID)
}

// openObjectsAt opens the store at a URL that a request names, with this node's endpoint and credentials. It is cheap, does not touch
// the store, and needs no closing. String of the result is the same for all spellings of the URL.
func (n *Node) openObjectsAt(text string) (objstore.Store, error) {
	u, err := config.ParseStoreURL(text, "")
	switch {
	case err != nil:
		return nil, err
	case !n.c.Store.Enabled():
		return nil, fmt.Errorf("node %d has no [store] section in its configuration", n.c.NodeID)
	case u == n.c.Store.URL:
		return n.remote.objects, nil
	}
	return n.remote.opener.open(u, objstore.DirOptions{Slots: n.remote.opener.others})
}

func (o *storeOpener) open(u config.StoreURL, dir objstore.DirOptions) (objstore.Store, error) {
	if u.Bucket == "" {
		return objstore.NewDir(u.Dir, dir), nil
	}
	if o.buckets == nil {
		return nil, fmt.Errorf("cannot open %s: set store.credentials on every node, and store.endpoint and store.region if the bucket needs them", u)
	}
	return o.buckets.Open(u.Bucket, u.Prefix), nil
}
