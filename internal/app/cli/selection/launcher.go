package selection

import (
	"slices"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/embedded"
)

// launcher connects a command to the child process of an application.
type launcher struct {
	app      *command.Invocation
	path     embedded.Launcher
	instance *embedded.Instance // nil until the first request
}

// useLauncher selects the application if the program was started through its launcher. Only a flag
// overrides that, because variables in the application's environment can have another purpose.
func (t *Table) useLauncher() {
	path := embedded.CurrentLauncher()
	if path == "" || output.DatabaseOnly(t.Command) || t.Given["db"] || t.Given["config"] || t.Given["server"] {
		return
	}
	t.DB, t.File, t.ServerFlags = "", "", ServerFlags{Server: string(path), launcher: &launcher{app: t.Invocation, path: path}}
}

// acceptsServer marks the commands that have the flag --server.
func (ServerFlags) acceptsServer() {}

func (l *launcher) client() (admin.ClientConfig, error) {
	if l.instance == nil {
		found, err := l.path.Connect(l.app.Ctx)
		if err != nil {
			return admin.ClientConfig{}, err
		}
		l.instance, l.app.Hints = &found, found.Hints
	}
	return l.instance.Client(l.app.Actor().Name), nil
}

// tasksOf reports whether a source has only tasks, or tasks and events. "" is the only source. l can be nil.
func (l *launcher) tasksOf(source string) (only, withEvents bool) {
	if l == nil || l.instance == nil {
		return false, false
	}
	selected := func(name string) bool { return source == "" || source == name }
	return slices.ContainsFunc(l.instance.TasksOnly, selected), slices.ContainsFunc(l.instance.TasksAndEvents, selected)
}
