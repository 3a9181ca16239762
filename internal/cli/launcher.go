package cli

import (
	"slices"
	"strings"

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
func (a *app) useLauncher(command any) {
	path := embedded.CurrentLauncher()
	c, remote := command.(interface{ server() *serverFlags })
	if path == "" || !remote || databaseOnly(a.command) || a.given["db"] || a.given["config"] || a.given["server"] {
		return
	}
	*c.server() = serverFlags{Server: string(path), launcher: &launcher{app: a, path: path}}
	if c, ok := command.(interface{ selected() *selection }); ok {
		c.selected().DB, c.selected().File = "", ""
	}
}

// needsFileBesideLauncher reports whether a launcher has run a command that lacks a database or a file of its own.
func needsFileBesideLauncher(err error) bool {
	return embedded.CurrentLauncher() != "" && (strings.HasPrefix(err.Error(), "no database specified") || strings.HasPrefix(err.Error(), "missing flags: --config"))
}

func (f *serverFlags) server() *serverFlags { return f }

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

// advice adapts the output of the commands that give advice. Other output has stored data, which must stay as it is.
func (a *app) advice(text string) string {
	if slices.Contains([]string{"outrider status", "outrider doctor", "outrider failures", "outrider explain", "outrider top"}, a.command) {
		return a.hints.Apply(text)
	}
	return text
}
