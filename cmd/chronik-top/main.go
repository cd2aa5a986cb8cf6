// Command chronik-top watches a cluster live in the terminal.
package main

import (
	"os"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/top"
)

func main() { os.Exit(cli.Main(cli.OSEnv(), top.Tool, os.Args[1:])) }
