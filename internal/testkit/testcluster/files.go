package testcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Segments returns the paths of the node's segment files of a partition, oldest first.
func (s *Server) Segments(topic uuid.UUID, partition int32) []string {
	paths, err := filepath.Glob(filepath.Join(s.Dir, "topics", topic.String(), strconv.Itoa(int(partition)), "*.log"))
	if err != nil {
		s.t.Errorf("list segments: %v", err)
	}
	return paths
}

// FlipBit changes one bit of the byte at a position of a file, in place.
func FlipBit(path string, position int64) error { return FlipNthBit(path, position, 4) }

// FlipNthBit is FlipBit for a given bit, from 0 to 7.
func FlipNthBit(path string, position int64, bit int) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	if _, err = f.ReadAt(b[:], position); err == nil {
		b[0] ^= 1 << bit
		_, err = f.WriteAt(b[:], position)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("flip a bit at %d of %s: %w", position, path, err)
	}
	return nil
}
