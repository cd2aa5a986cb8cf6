package cluster

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/history"
	"github.com/chronik-io/chronik/internal/tools/ctl/profile"
	"github.com/chronik-io/chronik/internal/tools/ctl/topic"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
	"github.com/chronik-io/chronik/internal/version"
)

// bundledEntries is the number of metadata entries in a bundle. They have no values, because these could be secret.
const bundledEntries = 1000

// writeBundle writes what a bug report needs. Files are omitted if their data could not be read.
func writeBundle(parent context.Context, app *cli.App, x *examination, doc doctorDoc, path string) error {
	files := map[string]any{"doctor.json": doc, "client.json": describeClient(x)}
	if x.status != nil {
		ctx, cancel := app.WithTimeout(parent)
		defer cancel()
		files["status.json"], files["partitions.json"], files["groups.json"] = x.status, x.status.Partitions, x.groups
		files["settings.json"] = changedSettings(ctx, x)
		if rows, err := topic.ListTopics(ctx, x.cluster, nil, true); err == nil {
			files["topics.json"] = rows
		}
		if x.status.Store != nil {
			if store, err := x.cluster.Store(ctx, chronikapi.DescribeStoreRequest{AllTopics: true}); err == nil {
				files["store.json"] = store
			}
		}
		if len(x.status.Mirrors) > 0 {
			if mirrors, err := x.cluster.Mirrors(ctx, chronikapi.DescribeMirrorsRequest{Partitions: true, Groups: true}); err == nil {
				files["mirrors.json"] = mirrors
			}
		}
		if entries := latestEntries(ctx, x.cluster); len(entries) > 0 {
			files["metadata.json"] = entries
		}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return cli.Failf("%s exists", path).WithNext("remove it, or choose another name")
	}
	if err != nil {
		return cli.Failf("write the bundle: %v", err)
	}
	if err := errors.Join(archive(f, files, secretsOf(x), app.Now()), f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write the bundle: %w", err), os.Remove(path))
	}
	return nil
}

// describeClient describes this program and how it connects.
func describeClient(x *examination) map[string]any {
	d := map[string]any{"version": version.Version, "go": runtime.Version(), "os": runtime.GOOS + "/" + runtime.GOARCH}
	if x.cluster != nil {
		t := x.cluster.Target
		d["bootstrap"], d["source"], d["settings"] = t.Bootstrap, t.Source, profile.WithoutSecrets(t.Settings)
	}
	return d
}

// secretsOf returns the secret values that this client knows, to be sure that no file contains them.
func secretsOf(x *examination) []string {
	var all []string
	if x.cluster == nil {
		return nil
	}
	for k, v := range x.cluster.Target.Settings {
		if cli.Secret(k, v) && len(v) > 3 { // a shorter one would also match other text; withoutSecrets has removed it
			all = append(all, v)
		}
	}
	return all
}

// changedSettings returns the settings of topics and nodes that differ from the defaults.
func changedSettings(ctx context.Context, x *examination) []metaclient.ResourceConfig {
	resources := []metaclient.Resource{{Cluster: true}}
	for _, n := range x.status.Nodes {
		if n.State == health.Up {
			resources = append(resources, metaclient.Resource{Node: n.ID})
		}
	}
	for i := range x.status.Partitions {
		if p := &x.status.Partitions[i]; p.Partition == 0 {
			resources = append(resources, metaclient.Resource{Topic: p.Topic})
		}
	}
	found, err := x.cluster.Configs(ctx, resources...)
	if err != nil {
		return []metaclient.ResourceConfig{}
	}
	for i := range found {
		var changed []metaclient.ConfigValue
		for _, v := range found[i].Values {
			if v.Secret || v.Value != nil && cli.Secret(v.Name, *v.Value) {
				v.Value, v.Default, v.Secret = nil, nil, true
			}
			if !v.IsDefault() {
				changed = append(changed, v)
			}
		}
		found[i].Values = changed
	}
	return found
}

// latestEntries returns the latest entries of the metadata log that are not routine, without their values.
func latestEntries(ctx context.Context, c *metaclient.Client) []history.EntryDoc {
	start, end, err := c.LogBounds(ctx)
	if err != nil || start >= end {
		return nil
	}
	from, err := logreader.LatestFrom(ctx, c, start, end, bundledEntries, context.WithCancel)
	if err != nil {
		return nil
	}
	tail, err := logreader.OpenTail(ctx, c, from)
	if err != nil {
		return nil
	}
	defer tail.Close()
	tail.SkipHeads = true
	var all []history.EntryDoc
	for {
		entries, err := tail.Next(ctx)
		if err != nil {
			return all
		}
		for _, e := range entries {
			if !e.Routine() {
				d := history.NewEntryDoc(e, nil)
				d.Event = nil
				all = append(all, d)
			}
			if e.Offset >= end-1 {
				return all
			}
		}
	}
}

// archive writes the files as a compressed tar archive.
func archive(f *os.File, files map[string]any, secrets []string, now time.Time) error {
	zip := gzip.NewWriter(f)
	out := tar.NewWriter(zip)
	for _, name := range command.SortedTopics(files) {
		var b bytes.Buffer
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(false)
		enc.SetIndent("", "  ")
		if err := enc.Encode(files[name]); err != nil {
			return fmt.Errorf("encode %s: %w", name, err)
		}
		text := b.String()
		for _, s := range secrets {
			quoted, err := json.Marshal(s)
			if err != nil {
				return err
			}
			text = strings.ReplaceAll(strings.ReplaceAll(text, strings.Trim(string(quoted), `"`), "***"), s, "***")
		}
		head := &tar.Header{Name: "chronik-report/" + name, Mode: 0o600, Size: int64(len(text)), ModTime: now, Typeflag: tar.TypeReg}
		if err := out.WriteHeader(head); err != nil {
			return err
		}
		if _, err := out.Write([]byte(text)); err != nil {
			return err
		}
	}
	return errors.Join(out.Close(), zip.Close())
}
