package backup

import (
	"encoding/json"
	"testing"
)

func TestTheTrashShowsWhatATieredTopicHasInTheStore(t *testing.T) {
	t.Parallel()
	r := startWithDir(t, 1, 0)
	r.await("store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	r.want(0, "topic create orders -p 1")
	cl := r.client()
	r.produce(cl, "clicks", 0, 500)
	r.produce(cl, "orders", 0, 500)
	r.want(0, "backup now")
	r.want(0, "topic delete clicks orders --yes")
	var list struct {
		Items []struct {
			Name        string
			StoredBytes int64
		}
	}
	r.must(json.Unmarshal([]byte(r.want(0, "topic list --trash -o json", "clicks", "orders")), &list))
	for _, topic := range list.Items {
		if topic.StoredBytes > 0 != (topic.Name == "clicks") {
			t.Errorf("%s has %d bytes in the store", topic.Name, topic.StoredBytes)
		}
	}
	r.want(0, "topic list --trash", "STORED")
	r.want(0, "topic delete --trash --all --dry-run", "in the store")
}
