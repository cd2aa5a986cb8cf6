package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// dataDirWarning returns a warning if the working directory may have chosen the wrong data directory, or "". A relative data_dir begins
// there, although the file's other paths begin at the file. Existing setups depend on that, also to run several clusters from one file.
func dataDirWarning(c *config.Config) string {
	from := c.Source("data_dir").Kind
	if c.File == "" || filepath.IsAbs(c.DataDir) || from != config.FromFile && from != config.FromDefault {
		return ""
	}
	used, beside := absolute(c.DataDir), absolute(filepath.Join(filepath.Dir(c.File), c.DataDir))
	own, ownErr := os.Stat(filepath.Join(used, datadir.IdentityFile))
	other, otherErr := os.Stat(filepath.Join(beside, datadir.IdentityFile))
	rule := fmt.Sprintf("data_dir is relative to the working directory, not to %s, so it is %s", c.File, used)
	switch {
	case otherErr == nil && !os.SameFile(own, other):
		return fmt.Sprintf("%s. The data in %s is not used: set data_dir to the full path of the directory that you mean", rule, beside)
	case os.IsNotExist(ownErr) && from == config.FromFile:
		return rule + ", which has no data yet. Set data_dir to a full path; if this node has run before, to that of its data"
	}
	return ""
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}
