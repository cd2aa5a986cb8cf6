package controller

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// crowd gives all brokers a disk of 10,000 bytes, of which 200 are reserved. A topic's size is 10 bytes for each letter of its name.
func crowd(c *Controller, used int64) {
	c.usage = func(context.Context, int32) (Usage, error) {
		u := Usage{Capacity: 10_000, Used: used, Room: max(0, 9800-used), HasRoom: true}
		for t := range c.Image().Topics() {
			u.Replicas = append(u.Replicas, ReplicaUsage{TopicID: t.ID, Bytes: 10 * int64(len(t.Label()))})
		}
		return u, nil
	}
}

func forecast(t *testing.T, c *Controller, restoring uuid.UUID, names ...string) []chronikapi.TrashRisk {
	t.Helper()
	var ids []chronikapi.TopicID
	for _, name := range names {
		ids = append(ids, chronikapi.TopicID{ID: c.Image().Topic(name).ID})
	}
	risks, err := c.ForecastTrash(t.Context(), ids, restoring)
	if err != nil {
		t.Fatal(err)
	}
	return risks
}

// The smallest topics are spared, and the forecast names exactly those that are then deleted, also earlier ones (F11).
func TestForecastIsWhatTheTrashDoes(t *testing.T) {
	for _, tt := range []struct {
		used       int64
		partitions int
		kept       string
	}{{8500, 9, "ccc a bb dddddddddd"}, {8700, 9, "ccc a bb"}, {9500, 9, "a bb"}, {9501, 9, "a"}, {9900, 9, ""}, {100, 2, "bb dddddddddd"}} {
		c, log := trashCluster(t, Limits{Trash: tt.partitions}, nil, new(int64(1000)))
		crowd(c, tt.used)
		mustCreate(t, c, topic("a", 1, 3), topic("bb", 1, 3), topic("ccc", 1, 3), topic("dddddddddd", 1, 3))
		mustDelete(t, c, "ccc")
		risks := forecast(t, c, uuid.UUID{}, "a", "bb", "dddddddddd")
		mustDelete(t, c, "a", "bb", "dddddddddd")
		if _, err := c.freeDisks(t.Context()); err != nil || inTrash(log.Image()) != tt.kept || len(risks) != log.Image().TombstoneCount() {
			t.Errorf("%+v: the trash has %q, %v; the forecast was %+v", tt, inTrash(log.Image()), err, risks)
		}
		for _, r := range risks {
			if !r.Final || log.Image().Tombstone(r.TopicID) == nil {
				t.Errorf("%+v: wrong forecast %+v", tt, r)
			}
		}
	}
}

// A topic that is restored frees no space for the one that it replaces.
func TestForecastOfAReplacement(t *testing.T) {
	c, log := trashCluster(t, Limits{}, nil, new(int64(1000)))
	crowd(c, 8501)
	name := strings.Repeat("a", 20)
	mustCreate(t, c, topic(name, 1, 3))
	old := log.Image().Topic(name).ID
	mustDelete(t, c, name)
	mustCreate(t, c, topic(name, 1, 3))
	if risks := forecast(t, c, old, name); len(risks) != 1 || risks[0].TopicID == old {
		t.Errorf("%+v", risks)
	}
}

func TestForecastWithAnOldOrSilentNode(t *testing.T) {
	for _, tt := range []struct {
		version int32
		err     error
		want    string
	}{{metadata.LossVersion - 1, nil, "earlier release"}, {metadata.LossVersion, errors.New("down"), "has not reported"}} {
		w := &world{t: t, log: &memoryLog{im: metadata.Empty()}}
		w.commit(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: tt.version,
			Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}}})
		c := clusterOn(t, w.log, 2, nil)
		crowd(c, 8700)
		usage := c.usage
		c.usage = func(ctx context.Context, id int32) (Usage, error) {
			if id == 2 {
				return Usage{Capacity: 10_000}, tt.err
			}
			return usage(ctx, id)
		}
		mustCreate(t, c, topic("a", 1, 2))
		if risks := forecast(t, c, uuid.UUID{}, "a"); len(risks) != 1 || !strings.Contains(risks[0].Reason, tt.want) {
			t.Errorf("%+v, want %q", risks, tt.want)
		}
	}
}

func TestRollbackPromisesNoTrashOnAFullDisk(t *testing.T) {
	c, _ := recorded(t, nil)
	for used, want := range map[int64]string{8700: "goes to the trash", 9900: "this is final"} {
		crowd(c, used)
		from := c.Image().Offset() + 1
		mustCreate(t, c, topic("a", 1, 1))
		if steps := rollBack(t, c, Rollback{From: from, To: -1, AllowLoss: true}).Steps; len(steps) != 1 || !strings.Contains(steps[0].Reason, want) {
			t.Errorf("%d bytes used: %+v", used, steps)
		}
	}
}

// A small disk refuses records before it is 85 % full. The trash then frees what is missing, and no more.
func TestDiskBelowMinFreeBytesEmptiesTheTrash(t *testing.T) {
	for _, tt := range []struct {
		usage Usage
		kept  string
	}{
		{Usage{Room: 1, HasRoom: true}, "ccc bb a"},
		{Usage{}, "ccc bb a"},          // a release that reports no room
		{Usage{HasRoom: true}, "bb a"}, // a release that does not report how much is missing
		{Usage{Room: -30, HasRoom: true}, "bb a"},
		{Usage{Room: -31, HasRoom: true}, "a"},
		{Usage{Room: -900, HasRoom: true}, ""},
	} {
		c, log := trashCluster(t, Limits{}, nil, new(int64(1000)))
		crowd(c, 7300)
		crowded := c.usage
		c.usage = func(ctx context.Context, id int32) (Usage, error) {
			u, err := crowded(ctx, id)
			u.Room = tt.usage.Room
			u.HasRoom = tt.usage.HasRoom
			return u, err
		}
		mustCreate(t, c, topic("a", 1, 3), topic("bb", 1, 3), topic("ccc", 1, 3))
		mustDelete(t, c, "ccc")
		mustDelete(t, c, "bb")
		risks := forecast(t, c, uuid.UUID{}, "a")
		mustDelete(t, c, "a")
		deleted, err := c.freeDisks(t.Context())
		if err != nil || inTrash(log.Image()) != tt.kept || len(risks) != deleted {
			t.Errorf("%+v: the trash has %q, %v; the forecast was %+v", tt, inTrash(log.Image()), err, risks)
		}
		const want = "this is final: a disk with its data has less than min_free_bytes free, and needs the space"
		for _, r := range risks {
			if !r.Final || r.Reason != want || log.Image().Tombstone(r.TopicID) == nil {
				t.Errorf("%+v: wrong forecast %+v", tt, r)
			}
		}
	}
}

// A broker also reports a full disk for that of its write-ahead log, on which the trash has nothing.
func TestFullDiskWithoutSegmentsKeepsTheTrash(t *testing.T) {
	c, log := trashCluster(t, Limits{}, nil, new(int64(1000)))
	crowd(c, 100)
	mustCreate(t, c, topic("a", 1, 3))
	mustDelete(t, c, "a")
	c.ReportCondition(1, Condition{DiskFull: true})
	if _, err := c.freeDisks(t.Context()); err != nil || inTrash(log.Image()) != "a" {
		t.Errorf("the trash has %q, %v", inTrash(log.Image()), err)
	}
}
