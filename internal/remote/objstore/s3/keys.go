package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	defaultReload   = time.Second
	reloadPatience  = 2 * time.Second // after which calls use the former keys while a reload hangs
	instanceTimeout = 10 * time.Second
)

// keys are the current credentials. Calls reload them, in one goroutine, because neither a file nor the library's providers obey a
// context. If that fails, the former keys stay in use.
type keys struct {
	origin string
	load   func() (credentials.Value, error)
	every  time.Duration
	logger *slog.Logger

	mu      sync.Mutex // guards the fields below
	value   credentials.Value
	problem error         // of the last reload
	at      time.Time     // when the last reload began, or ended
	loading chan struct{} // closed when the reload ends; nil if none runs
}

func newKeys(o Options) (*keys, error) {
	k := &keys{every: cmp.Or(o.Reload, defaultReload), logger: o.Logger}
	if o.Instance {
		k.origin, k.load = "the role of this machine", instanceRole(o)
		return k, nil
	}
	k.origin, k.load = "the keys in "+o.KeysFile, func() (credentials.Value, error) { return readKeys(o.KeysFile, o.AnyMode) }
	var err error
	k.value, err = k.load()
	k.at = time.Now()
	return k, err
}

// instanceRole returns a function that gets the role's keys, and caches them until they are about to expire.
func instanceRole(o Options) func() (credentials.Value, error) {
	proxy := func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" { // a service of this machine
			return nil, nil
		}
		return http.ProxyFromEnvironment(r)
	}
	client := &http.Client{Timeout: instanceTimeout, Transport: &http.Transport{Proxy: proxy, DisableKeepAlives: true}}
	role := credentials.New(&credentials.IAM{Client: client, Endpoint: o.InstanceEndpoint, Region: o.Region})
	return func() (credentials.Value, error) {
		v, err := role.GetWithContext(nil)
		if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
			role.Expire()
			err = errors.New("the answer has no keys")
		}
		if err != nil {
			return v, fmt.Errorf("cannot get the role of this machine: %.240q; attach one, or name a file in store.credentials", err)
		}
		return v, nil
	}
}

// refresh reloads the keys if that is due, and returns an error if there are none.
func (k *keys) refresh(ctx context.Context) error {
	k.mu.Lock()
	if k.loading == nil && time.Since(k.at) >= k.every {
		k.loading, k.at = make(chan struct{}), time.Now()
		go k.reload()
	}
	loading, began, usable := k.loading, k.at, k.value.AccessKeyID != ""
	k.mu.Unlock()
	if loading != nil {
		var impatient <-chan time.Time
		if usable {
			impatient = time.After(time.Until(began.Add(reloadPatience)))
		}
		select {
		case <-loading:
		case <-impatient:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, err := k.Retrieve()
	return err
}

func (k *keys) reload() {
	value, err := k.load()
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case err == nil && value != k.value:
		k.value = value
		k.logger.Info("loaded new credentials of the store")
	case err != nil && k.problem == nil:
		k.logger.Warn("cannot load the credentials of the store; any former ones stay in use", "error", err)
	}
	close(k.loading)
	k.problem, k.at, k.loading = err, time.Now(), nil
}

// String names the keys in an error.
func (k *keys) String() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.problem != nil {
		return fmt.Sprintf("%s (the former ones are in use: %v)", k.origin, k.problem)
	}
	return k.origin
}

// Retrieve implements credentials.Provider. It never returns empty keys, with which the library would send anonymous requests.
func (k *keys) Retrieve() (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.value.AccessKeyID == "" {
		return k.value, fmt.Errorf("%w: %v", objstore.ErrDenied, k.problem)
	}
	return k.value, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (k *keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

// IsExpired implements credentials.Provider. The library must not cache the keys.
func (k *keys) IsExpired() bool { return true }
