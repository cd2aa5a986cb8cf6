package command

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// ItemResult is the result for one of several items.
type ItemResult struct {
	Name   string `json:"name"`
	Result string `json:"result"`
	Error  string `json:"error,omitempty"`
	Detail string `json:"detail,omitempty"`
	Code   int    `json:"-"`
}

// FinishNamed prints the results for items; noun names their kind. It returns an error with the exit code: 5 if some items
// failed, and the highest code of the items if all failed.
func FinishNamed(app *cli.App, out *cli.Output, kind, noun string, results []ItemResult) error {
	g := &cli.Grid{Empty: "nothing has changed", Columns: []cli.Column{{Title: strings.ToUpper(noun)}, {Title: "RESULT"}, {Title: "DETAIL"}}}
	v := cli.View{Kind: kind, Doc: results, Table: g}
	failed, code, connection := 0, cli.ExitOK, app.Connection()
	for i := range results {
		r := &results[i]
		r.Detail, r.Error = connection.Add(r.Detail), connection.Add(r.Error)
		level, detail := cli.LevelGood, r.Detail
		if r.Code != cli.ExitOK {
			failed, code = failed+1, max(code, r.Code)
			level, detail = cli.LevelBad, r.Error
		}
		g.Add(r.Name, cli.Cell{Text: r.Result, Level: level}, detail)
		v.Names = append(v.Names, noun+"/"+r.Name)
	}
	if err := app.Print(out, v); err != nil {
		return err
	}
	return PartlyFailed(failed, len(results), code)
}

// FailedItem returns the result for an item with a Kafka error and the cluster's error message.
func FailedItem(name string, err error, message string) ItemResult {
	cause := metaclient.Cause(err)
	var known *kerr.Error
	if message == "" && errors.As(err, &known) {
		message = strings.TrimSuffix(known.Description, ".")
	}
	if message != "" {
		cause += ": " + message
	}
	return ItemResult{Name: name, Result: "failed", Error: cause, Code: metaclient.Code(err)}
}
