package kafkaserver

import (
	"reflect"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// check authorizes a decoded request before it is executed. It removes the items that the client may not use.
type check func(x *access, req kmsg.Request) verdict

// verdict is the outcome of a check. The zero value means that the request is executed unchanged.
type verdict struct {
	// err refuses the request as a whole.
	err error
	// none is set if no item of the request is left to execute.
	none bool
	// amend completes the response: it adds the results of the removed items, and removes what the client may not see. nil: there is no need.
	amend func(resp kmsg.Response)
}

// verdictOn checks a request.
func (x *access) verdictOn(req kmsg.Request) verdict {
	if x == nil {
		return verdict{}
	}
	if c := checks[kmsg.Key(req.Key())]; c != nil {
		return c(x, req)
	}
	return onCluster(metadata.OpAlter)(x, req) // TestEveryAPIHasACheck ensures that no API comes here
}

// response returns the response to a request that is not executed, or nil.
func (v *verdict) response(req kmsg.Request) kmsg.Response {
	switch {
	case v.err != nil:
		return refusal(req, v.err)
	case v.none:
		return v.complete(req.ResponseKind())
	}
	return nil
}

func (v *verdict) complete(resp kmsg.Response) kmsg.Response {
	if v.amend != nil && resp != nil {
		v.amend(resp)
	}
	return resp
}

// The messages of kmsg have no common interfaces for their fields, but the fields have the same names in all messages: Topics with Topic and
// Partitions, Groups with Group, and so on, with an ErrorCode in the response. The functions below use these names. They run only if there
// is an authorizer, and TestEveryAPIChecks covers all uses.

// refusal returns a response that reports one error for a whole request: in the field of the response, or for each topic.
func refusal(req kmsg.Request, err error) kmsg.Response {
	resp := req.ResponseKind()
	from, to := reflect.ValueOf(req).Elem(), reflect.ValueOf(resp).Elem()
	if !setError(to, err) {
		addRefused(to.FieldByName("Topics"), "Topic", from.FieldByName("Topics"), err)
	}
	return resp
}

// setError sets the error code and message of a response or of one of its items. It reports whether there is such a field.
func setError(v reflect.Value, err error) bool {
	code := v.FieldByName("ErrorCode")
	if !code.IsValid() {
		return false
	}
	code.SetInt(int64(errorCode(err)))
	switch text := v.FieldByName("ErrorMessage"); {
	case !text.IsValid():
	case text.Kind() == reflect.String:
		text.SetString(printable(err.Error()))
	default:
		text.Set(reflect.ValueOf(errorText(err)))
	}
	return true
}

// addRefused appends a result with an error to a list in a response, for each of the items of a request. key is the result field that
// receives the name if the request's items are plain names.
func addRefused(list reflect.Value, key string, refused reflect.Value, err error) {
	for i := range refused.Len() {
		p := reflect.New(list.Type().Elem())
		if d, ok := p.Interface().(interface{ Default() }); ok {
			d.Default()
		}
		out, item := p.Elem(), refused.Index(i)
		if low := out.FieldByName("LowWatermark"); low.IsValid() {
			low.SetInt(-1) // kmsg has no default for it
		}
		if item.Kind() != reflect.Struct {
			assign(out.FieldByName(key), item)
		} else {
			for _, name := range []string{"Topic", "TopicID", "Partition", "ResourceType", "ResourceName"} {
				if from, to := item.FieldByName(name), out.FieldByName(name); from.IsValid() && to.IsValid() {
					assign(to, from)
				}
			}
			if from, to := item.FieldByName("Partitions"), out.FieldByName("Partitions"); from.IsValid() && to.IsValid() {
				addRefused(to, "Partition", from, err)
			}
		}
		setError(out, err)
		list.Set(reflect.Append(list, out))
	}
}

// assign copies a field. Some names are pointers in the response, because they can be null there.
func assign(to, from reflect.Value) {
	if to.Kind() == reflect.Pointer && from.Kind() != reflect.Pointer {
		p := reflect.New(from.Type())
		p.Elem().Set(from)
		from = p
	}
	to.Set(from)
}

// items names the lists of a request and its response that have one item for each resource.
type items struct{ from, to, key string }

// named returns the name of a resource in a request: the item itself, or its field. It returns "" for a topic whose ID is unknown, which has no
// ACLs: the handler reports it.
func (x *access) named(item reflect.Value, key string) string {
	if item.Kind() == reflect.String {
		return item.String()
	}
	name, f := "", reflect.Indirect(item.FieldByName(key))
	if f.IsValid() {
		name = f.String()
	}
	if id := item.FieldByName("TopicID"); id.IsValid() {
		return x.topicName(name, uuid.UUID(id.Interface().([16]byte)))
	}
	return name
}

// each checks one operation on each resource in a list of the request. Items that are refused are removed from the list, and get their results
// when the response is complete.
func each(op metadata.ACLOperation, t metadata.ACLResource, in items) check {
	return eachItem(in, func(x *access, item reflect.Value) error {
		name := x.named(item, in.key)
		if name == "" && item.Kind() == reflect.Struct && item.FieldByName("TopicID").IsValid() {
			return nil // there is no such topic; a group can have an empty name
		}
		return x.refuse(op, t, name)
	})
}

func eachItem(in items, refuse func(x *access, item reflect.Value) error) check {
	return func(x *access, req kmsg.Request) verdict {
		list := reflect.ValueOf(req).Elem().FieldByName(in.from)
		kept := list.Slice(0, 0) // nil only if the list is: nil often stands for everything
		refused := reflect.MakeSlice(list.Type(), 0, 0)
		var errs []error
		for i := range list.Len() {
			if err := refuse(x, list.Index(i)); err != nil {
				refused, errs = reflect.Append(refused, list.Index(i)), append(errs, err)
			} else {
				kept = reflect.Append(kept, list.Index(i))
			}
		}
		if len(errs) == 0 {
			return verdict{}
		}
		list.Set(kept)
		return verdict{none: kept.Len() == 0, amend: func(resp kmsg.Response) {
			for i, err := range errs {
				addRefused(reflect.ValueOf(resp).Elem().FieldByName(in.to), in.key, refused.Slice(i, i+1), err)
			}
		}}
	}
}

// whole checks one operation on a resource that a field of the request names. It refuses the request as a whole.
func whole(op metadata.ACLOperation, t metadata.ACLResource, field string) check {
	return func(x *access, req kmsg.Request) verdict {
		return verdict{err: x.refuse(op, t, reflect.ValueOf(req).Elem().FieldByName(field).String())}
	}
}

// onCluster checks one operation on the cluster.
func onCluster(op metadata.ACLOperation) check {
	return func(x *access, _ kmsg.Request) verdict {
		return verdict{err: x.refuse(op, metadata.ACLCluster, metadata.ClusterResource)}
	}
}

// onClusterFor is onCluster for responses in which Kafka also lists the items of the refused request.
func onClusterFor(op metadata.ACLOperation, in items) check {
	return func(x *access, req kmsg.Request) verdict {
		err := x.refuse(op, metadata.ACLCluster, metadata.ClusterResource)
		if err == nil {
			return verdict{}
		}
		return verdict{none: true, amend: func(resp kmsg.Response) {
			to := reflect.ValueOf(resp).Elem()
			setError(to, err)
			addRefused(to.FieldByName(in.to), in.key, reflect.ValueOf(req).Elem().FieldByName(in.from), err)
		}}
	}
}

// all combines checks. Only the last one may remove items.
func all(checks ...check) check {
	return func(x *access, req kmsg.Request) (v verdict) {
		for _, c := range checks {
			if v = c(x, req); v.err != nil {
				break
			}
		}
		return v
	}
}

// visible removes the items of a list in the response that the client may not use.
func visible(op metadata.ACLOperation, t metadata.ACLResource, in items) check {
	return func(x *access, _ kmsg.Request) verdict {
		return verdict{amend: func(resp kmsg.Response) {
			list := reflect.ValueOf(resp).Elem().FieldByName(in.to)
			kept := list.Slice(0, 0)
			for i := range list.Len() {
				if item := list.Index(i); x.sees(op, t, x.named(item, in.key)) {
					kept = reflect.Append(kept, item)
				}
			}
			list.Set(kept)
		}}
	}
}
