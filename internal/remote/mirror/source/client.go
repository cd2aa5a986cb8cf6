package source

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// hedgeAfter is how long one address may take before the next is asked too.
	hedgeAfter = 2 * time.Second
	// parallel is the largest number of brokers that one call asks at a time.
	parallel = 32
)

// Client reads one source.
type Client struct {
	spec Spec
	opts Options
	ctx  context.Context // ends with Close
	stop context.CancelFunc

	loginMu sync.Mutex // guards the next four, and is held while the file is read; taken before mu
	file    *loginFile // nil if the login is fixed
	login   *login     // the last good one
	problem error      // why the file is not in use
	readAt  time.Time

	mu        sync.Mutex
	clusterID string
	brokers   []Broker         // of the last answer, sorted by id
	namedBy   []string         // the bootstrap addresses that led to brokers
	topics    map[string]Topic // of the last answers, for routing
	conns     map[string]*conn // by address; only those of brokers and bootstrap addresses
	preferred string           // the address that answered last
}

func newClient(spec Spec, opts Options) *Client {
	c := &Client{spec: spec, opts: opts, clusterID: spec.ClusterID, topics: map[string]Topic{}, conns: map[string]*conn{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Close ends all requests and connections, also those of the client's fetchers.
func (c *Client) Close() { c.stop() }

// LoginInfo describes how a client connects. It contains no secret.
type LoginInfo struct {
	File      string // the login file in use, or ""
	Bootstrap []string
	User      string // of SASL, or else the subject of the certificate
	Identity  string // the protocol and the user, as in "SASL_SSL as mirror"
	IAM       bool   // the source is Amazon MSK, where IAM policies decide about this login instead of ACLs
	// Problem says why the login file cannot be used. If the other fields are set, they describe the last good login, which stays in use.
	Problem error
}

// Login returns how the client connects now.
func (c *Client) Login() LoginInfo {
	l, problem := c.currentLogin()
	info := LoginInfo{Problem: problem}
	if l != nil {
		info.Bootstrap, info.User, info.Identity, info.IAM = l.bootstrap, l.user, l.identity, l.iam
		if l.fromFile {
			info.File = l.origin
		}
	}
	return info
}

// currentLogin returns the last good login, if there is one, and the problem of the file, if it has one.
func (c *Client) currentLogin() (*login, error) {
	c.loginMu.Lock()
	defer c.loginMu.Unlock()
	if c.file != nil && (c.readAt.IsZero() || time.Since(c.readAt) >= c.opts.Reload) {
		c.reload()
		c.readAt = time.Now()
	}
	return c.login, c.problem
}

func (c *Client) reload() {
	before, known := c.login, c.problem
	switch err := c.file.load(); {
	case err == nil:
		c.login, c.problem = c.file.good, nil
	case !errors.Is(err, errNoFile) || c.spec.Login || c.file.good != nil:
		c.problem = c.file.problem(err)
	case c.login == nil:
		c.problem = nil
		if c.login, err = newLogin(c.file.origin(), c.spec.Bootstrap, nil); err != nil {
			c.problem = errorf(Failed, "%v", err)
		}
	default:
		c.problem = nil
	}
	switch {
	case c.problem != nil && (known == nil || known.Error() != c.problem.Error()):
		c.opts.Logger.Warn("cannot use the login file of a mirror", "mirror", c.spec.Name, "keeps_last_login", c.login != nil, "error", c.problem)
	case c.problem == nil && (known != nil || before != nil && before != c.login):
		c.opts.Logger.Info("reloaded the login file of a mirror", "mirror", c.spec.Name)
	}
}

func (c *Client) usableLogin() (*login, error) {
	l, problem := c.currentLogin()
	if l == nil {
		return nil, problem
	}
	return l, nil
}

// ask sends a request to an address, on the connection that all callers share.
func (c *Client) ask(ctx context.Context, l *login, address string, req kmsg.Request) (kmsg.Response, error) {
	c.mu.Lock()
	cn := c.conns[address]
	if cn == nil || cn.login != l {
		fresh, err := newConn(c, l, address)
		if err != nil {
			c.mu.Unlock()
			return nil, err
		}
		if cn != nil {
			cn.release()
		}
		cn, c.conns[address] = fresh, fresh
	}
	cn.users.Add(1)
	c.mu.Unlock()
	defer cn.release()
	return cn.request(ctx, req)
}

// askBroker sends a request to a broker.
func (c *Client) askBroker(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
	l, address, err := c.locate(ctx, id)
	if err != nil {
		return nil, err
	}
	return c.ask(ctx, l, address, req)
}

// locate returns the address of a broker, and the login for it.
func (c *Client) locate(ctx context.Context, id int32) (*login, string, error) {
	for refreshed := false; ; refreshed = true {
		l, err := c.usableLogin()
		if err != nil {
			return nil, "", err
		}
		c.mu.Lock()
		brokers := c.brokersFor(l)
		c.mu.Unlock()
		if i, ok := slices.BinarySearchFunc(brokers, id, func(b Broker, id int32) int { return cmp.Compare(b.ID, id) }); ok {
			return l, brokers[i].Address, nil
		}
		if refreshed {
			return nil, "", errorf(Moved, "broker %d of the source is out of service", id)
		}
		if _, err := c.Cluster(ctx); err != nil {
			return nil, "", err
		}
	}
}

// askAny returns the first answer of any broker. It keeps to one broker while that answers, because brokers may differ in their defaults.
func (c *Client) askAny(ctx context.Context, newRequest func() kmsg.Request) (kmsg.Response, error) {
	l, err := c.usableLogin()
	if err != nil {
		return nil, err
	}
	return c.askAnyWith(ctx, l, newRequest)
}

func (c *Client) askAnyWith(ctx context.Context, l *login, newRequest func() kmsg.Request) (_ kmsg.Response, err error) {
	type answer struct {
		address string
		resp    kmsg.Response
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	candidates := c.candidates(l)
	answers := make(chan answer, len(candidates))
	for next, waiting := 0, 0; next < len(candidates) || waiting > 0; {
		var hedge <-chan time.Time
		if next < len(candidates) && waiting < parallel {
			go func(address string) {
				resp, err := c.ask(ctx, l, address, newRequest())
				answers <- answer{address, resp, err}
			}(candidates[next])
			next, waiting, hedge = next+1, waiting+1, time.After(hedgeAfter)
		}
		select {
		case <-hedge:
		case a := <-answers:
			if waiting--; a.err == nil {
				c.mu.Lock()
				c.preferred = a.address
				c.mu.Unlock()
				return a.resp, nil
			}
			if err == nil || KindOf(err) == Unreachable && KindOf(a.err) != Unreachable { // a refusal says more than a broker that is down
				err = a.err
			}
			if ctx.Err() != nil {
				return nil, err
			}
		}
	}
	return nil, err
}

// brokersFor returns the known brokers, unless they were named by other addresses than those of the login (X16). The caller holds mu.
func (c *Client) brokersFor(l *login) []Broker {
	if !slices.Equal(c.namedBy, l.bootstrap) {
		return nil
	}
	return c.brokers
}

// candidates returns the addresses to ask, the most promising first.
func (c *Client) candidates(l *login) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := slices.Clone(l.bootstrap)
	for _, b := range c.brokersFor(l) {
		if !slices.Contains(all, b.Address) {
			all = append(all, b.Address)
		}
	}
	if i := slices.Index(all, c.preferred); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// each calls do for the numbers from 0 to n-1, some at a time, and waits.
func each(n int, do func(i int)) {
	var wg sync.WaitGroup
	turns := make(chan struct{}, parallel)
	for i := range n {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			do(i)
		})
	}
	wg.Wait()
}

// askAll sends a request to every broker. It fails if one of them does not answer.
func (c *Client) askAll(ctx context.Context, brokers []Broker, newRequest func() kmsg.Request) ([]kmsg.Response, error) {
	answers, errs := make([]kmsg.Response, len(brokers)), make([]error, len(brokers))
	each(len(brokers), func(i int) { answers[i], errs[i] = c.askBroker(ctx, brokers[i].ID, newRequest()) })
	return answers, cmp.Or(errs...)
}

// Probe connects to addresses of Login or of Cluster, logs in and checks the cluster id. It returns an error or nil for each.
func (c *Client) Probe(ctx context.Context, addresses []string) []error {
	errs := make([]error, len(addresses))
	each(len(addresses), func(i int) {
		l, err := c.usableLogin()
		switch {
		case err != nil:
			errs[i] = err
		case !slices.Contains(c.candidates(l), addresses[i]): // X16
			errs[i] = errorf(Moved, "%s is not an address of the source", addresses[i])
		default:
			_, errs[i] = c.ask(ctx, l, addresses[i], metadataRequest([]string{}))
		}
	})
	return errs
}
