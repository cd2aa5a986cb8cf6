package store

import (
	"net/http"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// unusable starts a cluster whose store cannot be used. It must serve clients, and name the cause.
func (r *rig) unusable(nodes int, cause ...string) {
	r.foundOnServer(nodes, time.Hour)
	r.create("orders", 1)
	r.write("orders", 10)
	r.logged(cause...)
	r.want(cli.ExitFailed, "backup now", cause...)
	r.want(cli.ExitFailed, "backup verify", cause...)
	r.want(cli.ExitFailed, "topic create events -c "+strings.Join(tiered, " -c "), "store")
	r.onDisk("orders", 0)
	if left := r.list("", ""); len(left) > 1 { // a probe may be running
		r.Errorf("the store has %v", left)
	}
}

func wrongKeys(r *rig, nodes int) {
	r.setKeys("unknown", teststore.SecretKey)
	r.unusable(nodes, "does not accept the credentials", r.keys)
	r.setKeys(teststore.AccessKey, teststore.SecretKey)
	r.await(0, "backup now", "is complete")
}

func missingBucket(r *rig, nodes int) {
	r.bucket.name = "misspelled"
	r.unusable(nodes, "create the bucket misspelled")
}

func conditional(req *http.Request) bool {
	return req.Header.Get("If-Match") != "" || req.Header.Get("If-None-Match") != ""
}

func ignoredConditions(r *rig, nodes int) {
	r.proxy.set(func(w http.ResponseWriter, req *http.Request) bool {
		if conditional(req) { // removing the headers would break the signature
			w.Header().Set("ETag", `"ignored"`)
		}
		return !conditional(req)
	})
	r.unusable(nodes, "does not support conditional writes", "ignores If-Match")
}

func refusedConditions(r *rig, nodes int) {
	r.proxy.set(func(w http.ResponseWriter, req *http.Request) bool {
		if conditional(req) {
			teststore.Refuse(w, http.StatusNotImplemented, "NotImplemented", "A header you provided implies functionality that is not implemented")
		}
		return !conditional(req)
	})
	r.unusable(nodes, "does not support conditional writes", "NotImplemented")
}
