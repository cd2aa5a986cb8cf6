// Command chronikctl operates a Chronik cluster and reads and writes its records.
package main

import (
	"os"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
	"github.com/chronik-io/chronik/internal/tools/ctl/kafkatools"
)

func main() {
	code, ok := kafkatools.Main(cli.OSEnv(), os.Args[0], os.Args[1:])
	if !ok {
		code = cli.Main(cli.OSEnv(), ctl.Tool, os.Args[1:])
	}
	os.Exit(code)
}
