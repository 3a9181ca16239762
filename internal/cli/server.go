package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
)

const maxTokenFile = 16 << 10

// databaseOnly reports whether a command needs its own database connection.
func databaseOnly(fullPath string) bool {
	words := strings.Fields(fullPath)
	return len(words) > 1 && slices.Contains([]string{"migrate", "adopt", "retire", "rebase", "capture"}, words[1]) ||
		strings.HasPrefix(fullPath, "outrider archive forget")
}

// remote reports whether the command uses a server. A flag overrides the environment,
// and the overridden setting is cleared.
func (t *selectedTable) remote() bool {
	database := t.given["db"] || t.given["config"]
	switch {
	case databaseOnly(t.command), database && !t.given["server"]:
		t.serverFlags = serverFlags{}
	case !database && t.given["server"]:
		t.DB, t.File = "", ""
	}
	return t.Server != ""
}

// options returns the flags that select the same server in another command.
func (t *selectedTable) options() string {
	if t.launcher != nil {
		return ""
	}
	var out string
	ambiguous := os.Getenv("OUTRIDER_DB")+os.Getenv("OUTRIDER_CONFIG") != ""
	if t.Server != "" && (t.Server != os.Getenv("OUTRIDER_SERVER") || ambiguous) {
		out = option("server", t.Server)
	}
	if t.Server != "" && t.TokenFile != os.Getenv("OUTRIDER_TOKEN_FILE") {
		out += option("token-file", t.TokenFile)
	}
	return out
}

func (t *selectedTable) token() (string, error) {
	if t.TokenFile == "" {
		return os.Getenv("OUTRIDER_TOKEN"), nil
	}
	file, err := os.Open(t.TokenFile)
	if err != nil { // without the path, which may be a misplaced token
		return "", outrider.WithHint(usagef("cannot open --token-file: %w", errors.Unwrap(err)), "pass the path of a file, or set OUTRIDER_TOKEN to the token")
	}
	defer file.Close() //nolint:errcheck // it was only read
	token, err := io.ReadAll(io.LimitReader(file, maxTokenFile))
	return string(token), err
}

func (t *selectedTable) client() (admin.ClientConfig, error) {
	if t.launcher != nil {
		return t.launcher.client()
	}
	token, err := t.token()
	return admin.ClientConfig{URL: t.Server, Token: token}, err
}

// call runs action with a client for one of the server's tables.
func (t *selectedTable) call(source string, tasks bool, action func(*admin.Client) error) error {
	if t.Server == "" {
		return usagef("no server specified: use --server URL")
	}
	settings, err := t.client()
	if err != nil {
		return err
	}
	settings.Source, settings.Tasks = source, tasks
	client, err := admin.NewClient(settings)
	if err != nil {
		return usageOf(err)
	}
	if err = action(client); errors.Is(err, admin.ErrUnauthenticated) {
		return outrider.WithHint(err, "set OUTRIDER_TOKEN or --token-file; an administrator can create a token with: outrider access token NAME")
	}
	return err
}

func (t *selectedTable) info() (info admin.ServerInfo, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
	defer cancel()
	err = t.call("", false, func(c *admin.Client) error {
		info, err = c.Info(ctx)
		return err
	})
	return info, err
}

// withServer calls f with a client for the table.
func withServer[R any](t *selectedTable, f func(service) (R, error)) (r R, err error) {
	if t.DB != "" || t.File != "" {
		return r, usagef("both a server and a database are selected: use exactly one of --server, --db and --config")
	}
	source := t.Source
	if t.chosen != nil {
		source = t.chosen.Name
	} else {
		t.hintFlags = t.args()
	}
	err = t.call(source, t.Tasks, func(c *admin.Client) (err error) {
		t.tasksOnly, _ = t.launcher.tasksOf(source)
		r, err = f(c)
		return err
	})
	return r, err
}

// namedSources is like sources, but also works with a server, whose sources have only a name.
func (t *selectedTable) namedSources() ([]config.Source, error) {
	if !t.remote() {
		return t.sources()
	}
	if t.Source != "" {
		return []config.Source{{Name: t.Source}}, nil
	}
	info, err := t.info()
	var sources []config.Source
	for _, name := range info.Sources {
		sources = append(sources, config.Source{Name: name})
	}
	return sources, err
}

// hasFailingTasks reports whether a server's source has failing tasks besides the selected events.
// A server does not list its workers, so commands include a task table only in that case.
func (t *selectedTable) hasFailingTasks(source string) (failing bool) {
	if _, known := t.launcher.tasksOf(source); t.Tasks || known { // a launcher reports idle workers too
		return !t.Tasks
	}
	ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
	defer cancel()
	_ = t.call(source, true, func(c *admin.Client) error { // most sources have no task table
		report, err := c.Causes(ctx, ops.CausesRequest{})
		failing = len(report.Causes)+len(report.Unknown)+len(report.Unserved) > 0
		return err
	})
	if failing {
		_ = t.call(source, false, func(c *admin.Client) error { // the caller reports this table's errors
			status, err := c.Status(ctx, ops.StatusRequest{})
			failing = !status.Tasks // a source without events selects its tasks anyway
			return err
		})
	}
	return failing
}

// withFailingTasks is config.Config.WithTaskTables for the sources of a server.
func (t *selectedTable) withFailingTasks(sources []config.Source) (tables []config.Source) {
	for _, src := range sources {
		if tables = append(tables, src); t.hasFailingTasks(src.Name) {
			tables = append(tables, src.TaskTable())
		}
	}
	return tables
}
