package metaclient

import (
	"bytes"
	"context"
	"maps"
	"os"
	"strings"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// keepMark returns the target with the byte order mark of its password file as part of the password, if only that logs in. Release
// 9e56dad2 stored the mark with the passwords of the users that it created from such files.
func keepMark(ctx context.Context, app *cli.App, target Target) Target {
	path, ok := strings.CutPrefix(target.Settings["sasl.password"], "file:")
	if !ok {
		return target
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > textfile.MaxBytes { // a pipe can be read only once
		return target
	}
	saved, err := os.ReadFile(path)
	if err != nil || !bytes.HasPrefix(saved, []byte(textfile.Mark)) { // the client reports the error
		return target
	}
	marked := target
	marked.Settings = maps.Clone(target.Settings)
	marked.Settings["sasl.password"] = strings.TrimRight(string(saved), "\r\n")
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	if logsIn(ctx, app.Name, target) || !logsIn(ctx, app.Name, marked) {
		return target
	}
	user := target.Settings["sasl.username"]
	app.Hintf("▲ the password of %s begins with the byte order mark of %s. To set it without: %s", user, path,
		cli.Ctl("user passwd", user).With("--password-file", path))
	return marked
}

func logsIn(ctx context.Context, tool string, target Target) bool {
	c, err := OpenTarget(tool, target)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.kafka.Ping(ctx) == nil
}
