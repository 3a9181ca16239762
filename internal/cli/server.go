package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
)

const maxTokenFile = 16 << 10

// serverFlags select an admin server. No flag takes the token itself, because other
// users can read a process's arguments.
type serverFlags struct {
	Server    string `env:"OUTRIDER_SERVER" placeholder:"URL" help:"Address of a console, to use instead of a database connection."`
	TokenFile string `env:"OUTRIDER_TOKEN_FILE" placeholder:"FILE" help:"File with the access token for --server. Default: the token in OUTRIDER_TOKEN."`

	launcher *launcher // replaces both flags
}

// databaseOnly reports whether a command needs its own database connection.
func databaseOnly(fullPath string) bool {
	words := strings.Fields(fullPath)
	return len(words) > 1 && slices.Contains([]string{"migrate", "adopt", "retire", "rebase", "capture"}, words[1]) ||
		strings.HasPrefix(fullPath, "outrider archive forget")
}

// hideRefusedFlags omits shared flags from the help of the commands that refuse them.
func hideRefusedFlags(k *kong.Kong) error {
	for _, command := range k.Model.Leaves(true) {
		for _, f := range command.Flags {
			f.Hidden = f.Hidden || databaseOnly(command.FullPath()) && (f.Name == "server" || f.Name == "token-file") ||
				command.FullPath() == "outrider migrate truncate" && f.Name == "tasks"
		}
	}
	return nil
}

// remote reports whether the command uses a server. A flag overrides the environment,
// and the overridden setting is cleared.
func (s *selection) remote(a *app) bool {
	database := a.given["db"] || a.given["config"]
	switch {
	case databaseOnly(a.command), database && !a.given["server"]:
		s.serverFlags = serverFlags{}
	case !database && a.given["server"]:
		s.DB, s.File = "", ""
	}
	return s.Server != ""
}

// options returns the flags that select the same server in another command.
func (f *serverFlags) options() string {
	if f.launcher != nil {
		return ""
	}
	var out string
	ambiguous := os.Getenv("OUTRIDER_DB")+os.Getenv("OUTRIDER_CONFIG") != ""
	if f.Server != "" && (f.Server != os.Getenv("OUTRIDER_SERVER") || ambiguous) {
		out = option("server", f.Server)
	}
	if f.Server != "" && f.TokenFile != os.Getenv("OUTRIDER_TOKEN_FILE") {
		out += option("token-file", f.TokenFile)
	}
	return out
}

func (f *serverFlags) token() (string, error) {
	if f.TokenFile == "" {
		return os.Getenv("OUTRIDER_TOKEN"), nil
	}
	file, err := os.Open(f.TokenFile)
	if err != nil { // without the path, which may be a misplaced token
		return "", outrider.WithHint(usagef("cannot open --token-file: %w", errors.Unwrap(err)), "pass the path of a file, or set OUTRIDER_TOKEN to the token")
	}
	defer file.Close() //nolint:errcheck // it was only read
	token, err := io.ReadAll(io.LimitReader(file, maxTokenFile))
	return string(token), err
}

func (f *serverFlags) client() (admin.ClientConfig, error) {
	if f.launcher != nil {
		return f.launcher.client()
	}
	token, err := f.token()
	return admin.ClientConfig{URL: f.Server, Token: token}, err
}

// call runs action with a client for one of the server's tables.
func (f *serverFlags) call(source string, tasks bool, action func(*admin.Client) error) error {
	if f.Server == "" {
		return usagef("no server specified: use --server URL")
	}
	settings, err := f.client()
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

func (f *serverFlags) info(a *app) (info admin.ServerInfo, err error) {
	ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
	defer cancel()
	err = f.call("", false, func(c *admin.Client) error {
		info, err = c.Info(ctx)
		return err
	})
	return info, err
}

// withServer calls f with a client for the selected table.
func withServer(a *app, s *selection, f func(service) error) error {
	if s.DB != "" || s.File != "" {
		return usagef("both a server and a database are selected: use exactly one of --server, --db and --config")
	}
	source := s.Source
	if a.table != nil {
		source = a.table.Name
	} else {
		a.flags = s.flags()
	}
	return s.call(source, s.Tasks, func(c *admin.Client) error {
		s.tasksOnly, _ = s.launcher.tasksOf(source)
		return f(c)
	})
}

// namedSources is like sources, but also works with a server, whose sources have only a name.
func (s *selection) namedSources(a *app) ([]config.Source, error) {
	if !s.remote(a) {
		return s.sources(a)
	}
	if s.Source != "" {
		return []config.Source{{Name: s.Source}}, nil
	}
	info, err := s.info(a)
	var sources []config.Source
	for _, name := range info.Sources {
		sources = append(sources, config.Source{Name: name})
	}
	return sources, err
}

// withNamedSource calls f with the service of one of namedSources.
func (s *selection) withNamedSource(a *app, src config.Source, f func(service) error) error {
	if s.remote(a) {
		return withServer(a, s, f)
	}
	return withSourceService(a, src, canInspect, func(local *ops.Service) error { return f(local) })
}

type reloadCmd struct{ serverFlags }

func (*reloadCmd) Help() string {
	return "Requires the admin role. Only the relay at --server reloads. If its file is invalid, the previous configuration stays in use."
}

func (c *reloadCmd) Run(a *app) error {
	if err := c.call("", false, func(client *admin.Client) error { return client.Reload(a.ctx) }); err != nil {
		return exitFor(err)
	}
	return a.print(map[string]bool{"reloaded": true}, func(w io.Writer) { fmt.Fprintln(w, "configuration reloaded") }, "outrider status"+c.options())
}
