package cli

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// CompletionDeadline bounds how long a completion may wait for the cluster. With the start of the tool that is less than 300 ms.
const CompletionDeadline = 250 * time.Millisecond

// completionFresh is how long cached names are used without contacting the cluster.
const completionFresh = 10 * time.Second

// maxCompletions bounds the names in a cache file.
const maxCompletions = 10_000

// Shells are the shells with completion scripts.
var Shells = []string{"bash", "zsh", "fish", "powershell"}

// CompletionCommand returns the command that prints completion scripts for the binary called name.
func CompletionCommand(name string) *cobra.Command {
	return &cobra.Command{
		Use: "completion SHELL", Short: "Print the completion script for bash, zsh, fish or powershell",
		Example:   fmt.Sprintf("  %[1]s completion bash > /etc/bash_completion.d/%[1]s\n  %[1]s completion zsh > \"${fpath[1]}/_%[1]s\"", name),
		Args:      cobra.ExactArgs(1),
		ValidArgs: Shells,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(Shells, args[0]) {
				return Usagef("unknown shell %q: must be one of %s", args[0], strings.Join(Shells, ", "))
			}
			return writeCompletion(cmd.Root(), args[0], cmd.OutOrStdout())
		},
	}
}

func writeCompletion(root *cobra.Command, shell string, w io.Writer) error {
	switch shell {
	case "bash":
		if err := root.GenBashCompletionV2(w, true); err != nil {
			return err
		}
		_, err := io.WriteString(w, strings.ReplaceAll(bashWords, "TOOL", root.Name()))
		return err
	case "zsh":
		return root.GenZshCompletion(w)
	case "fish":
		return root.GenFishCompletion(w, true)
	}
	return root.GenPowerShellCompletionWithDesc(w)
}

// bashWords replaces a function of cobra's script, which needs the bash-completion package to split the command line into words.
const bashWords = `
# Without the bash-completion package, this sets cur, prev, words and cword itself. Words end at blanks only: bash also splits at = and :.
__TOOL_init_completion()
{
    COMPREPLY=()
    if declare -F _get_comp_words_by_ref >/dev/null 2>&1; then
        _get_comp_words_by_ref "$@" cur prev words cword
        return
    fi
    local i blanks word rest=${COMP_LINE:0:COMP_POINT}
    words=()
    for ((i = 0; i <= COMP_CWORD; i++)); do
        blanks=${rest%%[![:space:]]*}
        rest=${rest#"$blanks"}
        word=${COMP_WORDS[i]}
        if ((i == COMP_CWORD)); then
            word=$rest # up to the cursor
        fi
        rest=${rest#"$word"}
        if [[ $i -gt 0 && -z $blanks ]]; then
            words[${#words[@]}-1]+=$word
        else
            words+=("$word")
        fi
    done
    cword=$((${#words[@]} - 1))
    cur=${words[cword]}
    prev=
    if ((cword > 0)); then
        prev=${words[cword-1]}
    fi
}
`

// completeOnlyFiles lets shells offer file names only for flags whose value is a file or a directory. Flags with a completion keep it.
func completeOnlyFiles(c *cobra.Command) {
	quiet := func(f *pflag.Flag) {
		if kind, _ := pflag.UnquoteUsage(f); kind != "file" && kind != "directory" {
			_ = c.RegisterFlagCompletionFunc(f.Name, cobra.NoFileCompletions) // fails if it has one
		}
	}
	c.PersistentFlags().VisitAll(quiet)
	c.Flags().VisitAll(quiet)
	for _, sub := range c.Commands() {
		completeOnlyFiles(sub)
	}
}

// CompleteNames returns the names that start with prefix: from a fresh cache file, else from the cluster within the deadline, else
// from an old cache file. It reports no error if the cluster is unreachable. key identifies the cluster and the kind of name.
func (a *App) CompleteNames(key, prefix string, fetch func(within time.Duration) ([]string, error)) []string {
	path := a.cachePath(key)
	names, at := readNames(path)
	if a.Now().Sub(at) > completionFresh {
		if got := fetchWithin(CompletionDeadline, fetch); got != nil {
			names = got[:min(len(got), maxCompletions)]
			writeNames(path, names, a.Now())
		}
	}
	var out []string
	for _, n := range names {
		if strings.HasPrefix(n, prefix) {
			out = append(out, n)
		}
	}
	return out
}

// fetchWithin returns what fetch returns, or nil if it fails or takes longer. The client library does not end the first request to a broker
// that accepts connections and never answers, so fetch may continue in the background until the process ends.
func fetchWithin(limit time.Duration, fetch func(within time.Duration) ([]string, error)) []string {
	done := make(chan []string, 1)
	go func() {
		names, err := fetch(limit)
		if err == nil && names == nil {
			names = []string{}
		}
		if err != nil {
			names = nil
		}
		done <- names
	}()
	select {
	case names := <-done:
		return names
	case <-time.After(limit):
		return nil
	}
}

type nameCache struct {
	At    time.Time `json:"at"`
	Names []string  `json:"names"`
}

func (a *App) cachePath(key string) string {
	if a.CacheDir == "" {
		return ""
	}
	h := fnv.New64a()
	_, _ = io.WriteString(h, key)
	return filepath.Join(a.CacheDir, fmt.Sprintf("names-%016x.json", h.Sum64()))
}

func readNames(path string) ([]string, time.Time) {
	b, err := os.ReadFile(path)
	if path == "" || err != nil {
		return nil, time.Time{}
	}
	var c nameCache
	if json.Unmarshal(b, &c) != nil {
		return nil, time.Time{}
	}
	return c.Names, c.At
}

// writeNames replaces the cache file. Errors are ignored, because they only make the next completion slower.
func writeNames(path string, names []string, now time.Time) {
	if path == "" {
		return
	}
	b, err := json.Marshal(nameCache{now, names})
	if err != nil || os.MkdirAll(filepath.Dir(path), 0o700) != nil {
		return
	}
	tmp := fmt.Sprintf("%s.%d", path, os.Getpid())
	if os.WriteFile(tmp, b, 0o600) == nil {
		_ = os.Rename(tmp, path)
	}
}
