package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestOutputIsUpToDate(t *testing.T) {
	want, err := generate(filepath.Join("..", handlers))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join("..", output)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (%v): run go generate ./internal/server/wire", output, err)
	}
}
