// Command relay forwards TCP connections with a delay, so that bench/builds.py can measure nodes
// that are far apart. It needs neither root nor a kernel with netem.
//
//	relay -round-trip 20ms LISTEN=TARGET...
//
// Each direction gets half of the round trip. The relay acknowledges data itself, so the delay does
// not affect TCP's windows. It prints "ready" when it listens, and ends with its standard input.
//
// Each direction of a connection has one goroutine that reads and one that writes.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

// One direction buffers at most blocks*blockBytes, in at most maxChunks reads. Then it stops
// reading. With a round trip of 20 ms, that allows 800 MB and 400,000 reads per second.
const (
	blockBytes = 256 << 10
	blocks     = 32
	maxChunks  = 4096
)

// chunk is the data of one read.
type chunk struct {
	data []byte
	due  time.Time
	full []byte // the block that contains data, if this is its last chunk
}

func main() {
	roundTrip := flag.Duration("round-trip", 20*time.Millisecond, "delay of both directions together")
	flag.Parse()
	for _, route := range flag.Args() {
		address, target, ok := strings.Cut(route, "=")
		if !ok {
			log.Fatalf("%q is not LISTEN=TARGET", route)
		}
		listener, err := net.Listen("tcp", address)
		if err != nil {
			log.Fatal(err)
		}
		go func() { log.Fatal(serve(listener, target, *roundTrip/2)) }()
	}
	fmt.Println("ready")
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
}

// serve relays the connections of a listener until it fails.
func serve(listener net.Listener, target string, delay time.Duration) error {
	for {
		front, err := listener.Accept()
		if err != nil {
			return err
		}
		go relay(front, target, delay)
	}
}

// relay forwards one connection until either side closes it.
func relay(front net.Conn, target string, delay time.Duration) {
	back, err := net.Dial("tcp", target)
	if err != nil {
		_ = front.Close() // the target does not run yet, and the other node dials again
		return
	}
	go forward(front, back, delay)
	forward(back, front, delay)
}

// forward copies one direction, and then closes both connections.
func forward(from, to net.Conn, delay time.Duration) {
	free := make(chan []byte, blocks)
	for range blocks {
		free <- make([]byte, blockBytes)
	}
	chunks := make(chan chunk, maxChunks)
	var writer sync.WaitGroup
	writer.Go(func() {
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			if _, err := to.Write(c.data); err != nil {
				_ = from.Close() // ends the reader
			}
			if c.full != nil {
				free <- c.full
			}
		}
	})
	read(from, delay, free, chunks)
	close(chunks)
	writer.Wait()
	_ = from.Close() // the other direction may have closed them already
	_ = to.Close()
}

// read fills free blocks until the connection ends.
func read(from net.Conn, delay time.Duration, free <-chan []byte, chunks chan<- chunk) {
	for block := range free {
		for rest := block; len(rest) > 0; {
			n, err := from.Read(rest)
			c := chunk{data: rest[:n], due: time.Now().Add(delay)}
			rest = rest[n:]
			if len(rest) == 0 {
				c.full = block
			}
			if n > 0 {
				chunks <- c
			}
			if err != nil {
				return
			}
		}
	}
}
