package cli

import (
	"slices"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/embedded"
)

// launcher connects a command to the child process of an application.
type launcher struct {
	app      *app
	path     embedded.Launcher
	instance *embedded.Instance // nil until the first request
}

// useLauncher selects the application if the program was started through its launcher. Only a flag
// overrides that, because variables in the application's environment can have another purpose.
func (t *selectedTable) useLauncher() {
	path := embedded.CurrentLauncher()
	if path == "" || databaseOnly(t.command) || t.given["db"] || t.given["config"] || t.given["server"] {
		return
	}
	t.DB, t.File, t.serverFlags = "", "", serverFlags{Server: string(path), launcher: &launcher{app: t.app, path: path}}
}

// acceptsServer marks the commands that have the flag --server.
func (serverFlags) acceptsServer() {}

func (l *launcher) client() (admin.ClientConfig, error) {
	if l.instance == nil {
		found, err := l.path.Connect(l.app.ctx)
		if err != nil {
			return admin.ClientConfig{}, err
		}
		l.instance, l.app.hints = &found, found.Hints
	}
	return l.instance.Client(l.app.actor().Name), nil
}

// tasksOf reports whether a source has only tasks, or tasks and events. "" is the only source. l can be nil.
func (l *launcher) tasksOf(source string) (only, withEvents bool) {
	if l == nil || l.instance == nil {
		return false, false
	}
	selected := func(name string) bool { return source == "" || source == name }
	return slices.ContainsFunc(l.instance.TasksOnly, selected), slices.ContainsFunc(l.instance.TasksAndEvents, selected)
}
