package main

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestForwardDelaysEachBufferOnce sends more than the relay can buffer. A relay that slept for each
// read would limit the throughput, and need a delay for each block.
func TestForwardDelaysEachBufferOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay, buffers = 10 * time.Millisecond, 3
		sender, from := net.Pipe()
		to, receiver := net.Pipe()
		go forward(from, to, delay)

		sent := make([]byte, buffers*blocks*blockBytes)
		rand.Read(sent)
		begin := time.Now()
		go func() {
			defer sender.Close()
			for part := range slices.Chunk(sent, 100_000) {
				if _, err := sender.Write(part); err != nil {
					t.Error(err)
				}
			}
		}()
		received, err := io.ReadAll(receiver)
		if err != nil || !bytes.Equal(received, sent) {
			t.Errorf("received %d of %d bytes, or other bytes: %v", len(received), len(sent), err)
		}
		if took := time.Since(begin); took != buffers*delay {
			t.Errorf("took %s, want %s", took, buffers*delay)
		}
	})
}
