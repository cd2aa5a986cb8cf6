package teststore

import (
	"encoding/xml"
	"math"
	"net/http"
	"time"
)

type listing struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string `xml:",omitempty"`
	Contents              []listedObject
	CommonPrefixes        []listedFolder
}

type listedObject struct {
	Key          string
	Size         int64
	LastModified time.Time
}

type listedFolder struct{ Prefix string }

// list answers ListObjectsV2. Its pages are those of the store.
func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	var l listing
	q := r.URL.Query()
	if q.Get("delimiter") != "" {
		names, err := s.store.Folders(r.Context(), q.Get("prefix"), math.MaxInt)
		if err != nil {
			return err
		}
		for _, name := range names {
			l.CommonPrefixes = append(l.CommonPrefixes, listedFolder{q.Get("prefix") + name + "/"})
		}
	} else {
		objects, more, err := s.store.List(r.Context(), q.Get("prefix"), max(q.Get("start-after"), q.Get("continuation-token")))
		if err != nil {
			return err
		}
		for _, o := range objects {
			l.Contents = append(l.Contents, listedObject{o.Name, o.Size, o.Modified.UTC()})
		}
		if l.IsTruncated = more; more {
			l.NextContinuationToken = objects[len(objects)-1].Name
		}
	}
	w.Header().Set("Content-Type", "application/xml")
	_ = xml.NewEncoder(w).Encode(l) // the client may have left
	return nil
}
