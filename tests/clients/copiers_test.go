package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// goCopiers are the libraries for Go that copy.
var goCopiers = map[string]copier{"franz-go": copyWithFranz, "confluent": copyWithConfluent}

// copiersOf returns the libraries that copy, by name. These are Go's, or the programs in the file CHRONIK_COPIERS: a name and a command on each line.
func copiersOf(t *testing.T) map[string]copier {
	path := os.Getenv("CHRONIK_COPIERS")
	if path == "" {
		return goCopiers
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	all := map[string]copier{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		name, command, _ := strings.Cut(lines.Text(), " ")
		all[name] = copyWithProgram(strings.Fields(command))
	}
	if len(all) == 0 {
		t.Fatalf("%s lists no programs", path)
	}
	return all
}

// copyWithProgram runs a program of another language, and again if it ends. Only the loss of a node is a reason to end.
// If CHRONIK_COPIER_PRINTS is set, the program must print that text, which proves that its planned failure has happened.
func copyWithProgram(command []string) copier {
	return func(ctx context.Context, t *testing.T, x copying) {
		args := append(command[1:len(command):len(command)], x.servers, x.input, x.output, x.group, x.id, fmt.Sprint(x.aborts))
		want, printed := os.Getenv("CHRONIK_COPIER_PRINTS"), false
		defer func() {
			if want != "" && !printed {
				t.Errorf("%s never printed %q", x.id, want)
			}
		}()
		for ctx.Err() == nil {
			out, err := exec.CommandContext(ctx, command[0], args...).CombinedOutput()
			printed = printed || strings.Contains(string(out), want)
			if ctx.Err() != nil {
				if t.Failed() {
					t.Logf("last output of %s:\n%s", x.id, out[max(0, len(out)-4000):])
				}
				return
			}
			text := fmt.Sprintf("at %s: %s has ended: %v\n%.2000s", time.Now().Format(time.TimeOnly), x.id, err, out)
			if t.Log(text); os.Getenv("CHRONIK_NODES") == "" {
				t.Error("a program must not end while the server runs")
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}
