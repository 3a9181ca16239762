package selection

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/ops"
)

const maxTokenFile = 16 << 10

// Remote reports whether the command uses a server. A flag overrides the environment,
// and the overridden setting is cleared.
func (t *Table) Remote() bool {
	database := t.Given["db"] || t.Given["config"]
	switch {
	case output.DatabaseOnly(t.Command), database && !t.Given["server"]:
		t.ServerFlags = ServerFlags{}
	case !database && t.Given["server"]:
		t.DB, t.File = "", ""
	}
	return t.Server != ""
}

// Options returns the flags that select the same server in another command.
func (t *Table) Options() string {
	if t.launcher != nil {
		return ""
	}
	var out string
	ambiguous := os.Getenv("OUTRIDER_DB")+os.Getenv("OUTRIDER_CONFIG") != ""
	if t.Server != "" && (t.Server != os.Getenv("OUTRIDER_SERVER") || ambiguous) {
		out = output.Option("server", t.Server)
	}
	if t.Server != "" && t.TokenFile != os.Getenv("OUTRIDER_TOKEN_FILE") {
		out += output.Option("token-file", t.TokenFile)
	}
	return out
}

func (t *Table) token() (string, error) {
	if t.TokenFile == "" {
		return os.Getenv("OUTRIDER_TOKEN"), nil
	}
	file, err := os.Open(t.TokenFile)
	if err != nil { // without the path, which may be a misplaced token
		return "", outrider.WithHint(command.Usagef("cannot open --token-file: %w", errors.Unwrap(err)), "pass the path of a file, or set OUTRIDER_TOKEN to the token")
	}
	defer file.Close() //nolint:errcheck // it was only read
	token, err := io.ReadAll(io.LimitReader(file, maxTokenFile))
	return string(token), err
}

func (t *Table) client() (admin.ClientConfig, error) {
	if t.launcher != nil {
		return t.launcher.client()
	}
	token, err := t.token()
	settings := admin.ClientConfig{URL: t.Server, Token: token}
	if token == "" && t.TokenFile == "" {
		settings.Transport = private.Transport{Actor: t.Actor().Name}
	}
	return settings, err
}

// Call runs action with a client for one of the server's tables.
func (t *Table) Call(source string, tasks bool, action func(*admin.Client) error) error {
	if t.Server == "" {
		return command.Usagef("no server specified: use --server URL")
	}
	settings, err := t.client()
	if err != nil {
		return err
	}
	settings.Source, settings.Tasks = source, tasks
	client, err := admin.NewClient(settings)
	if err != nil {
		return command.AsUsage(err)
	}
	if err = action(client); errors.Is(err, admin.ErrUnauthenticated) {
		return outrider.WithHint(err, "set OUTRIDER_TOKEN or --token-file; an administrator can create a token with: outrider access token NAME; "+
			"if the server has no configured credentials, run this command on its host and as its user, without a token")
	}
	return err
}

// Info reads the server's description.
func (t *Table) Info() (info admin.ServerInfo, err error) {
	ctx, cancel := context.WithTimeout(t.Ctx, OpenTimeout)
	defer cancel()
	err = t.Call("", false, func(c *admin.Client) error {
		info, err = c.Info(ctx)
		return err
	})
	return info, err
}

// withServer calls f with a client for the table.
func withServer[R any](t *Table, f func(Service) (R, error)) (r R, err error) {
	if t.DB != "" || t.File != "" {
		return r, command.Usagef("both a server and a database are selected: use exactly one of --server, --db and --config")
	}
	source := t.Source
	if t.chosen != nil {
		source = t.chosen.Name
	} else {
		t.HintFlags = t.Args()
	}
	err = t.Call(source, t.Tasks, func(c *admin.Client) (err error) {
		t.tasksOnly, _ = t.launcher.tasksOf(source)
		r, err = f(c)
		return err
	})
	return r, err
}

// NamedSources is like sources, but also works with a server, whose sources have only a name.
func (t *Table) NamedSources() ([]config.Source, error) {
	if !t.Remote() {
		return t.Sources()
	}
	if t.Source != "" {
		return []config.Source{{Name: t.Source}}, nil
	}
	info, err := t.Info()
	var sources []config.Source
	for _, name := range info.Sources {
		sources = append(sources, config.Source{Name: name})
	}
	return sources, err
}

// HasTasks reports whether a server's source has a task table in use besides the selected events.
// If the server cannot read that table, HasTasks prints a warning and sets OmitsTasks. That is no
// error, because the role of a relay needs no privileges for tasks.
func (t *Table) HasTasks(source string) bool {
	if t.Tasks || strings.HasSuffix(source, config.CopiesSuffix) {
		return false
	}
	if _, known := t.launcher.tasksOf(source); known { // a launcher reports idle workers too
		return true
	}
	tasks, err := t.remoteStatus(source, true)
	if errors.Is(err, ops.ErrNotFound) {
		return false
	}
	// The caller reports the errors of the events. A source without events selects its tasks anyway.
	if events, err := t.remoteStatus(source, false); err != nil || events.Tasks {
		return false
	}
	if err != nil {
		t.OmitsTasks = true
		fmt.Fprintf(t.Err, "warning: the report omits the tasks of source %s: %s\n", source, output.Line(err.Error(), 500))
	}
	return len(tasks.Destinations) > 0 || slices.ContainsFunc(tasks.Conditions, func(f ops.Finding) bool { return f.Code == "worker-absent" })
}

// remoteStatus reads the status of one of a server's tables.
func (t *Table) remoteStatus(source string, tasks bool) (status ops.SourceStatus, err error) {
	ctx, cancel := context.WithTimeout(t.Ctx, OpenTimeout)
	defer cancel()
	err = t.Call(source, tasks, func(c *admin.Client) (err error) {
		status, err = c.Status(ctx, ops.StatusRequest{})
		return err
	})
	return status, err
}

// withRemoteTasks is config.Config.WithTaskTables for the sources of a server.
func (t *Table) withRemoteTasks(sources []config.Source) (tables []config.Source) {
	for _, src := range sources {
		tables = append(tables, src)
		if t.HasTasks(src.Name) {
			tables = append(tables, src.TaskTable())
		}
	}
	return tables
}
