package console

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/ops"
)

// scope is what a page concerns: a source, and one of its tables. Links, actions and printed
// commands all take it from here, so that each covers what the page shows. An action on a worker,
// a destination or a row names that as its subject.
type scope struct {
	Source    string
	Tasks     bool // the page concerns the task table
	HasTasks  bool // the source has a task table
	onlyTasks bool // and no table of events
	several   bool // the site has other sources
}

// reach is how much of a scope an action or a command covers.
type reach int

const (
	oneTable reach = iota
	wholeSource
	wholeProcess
)

func newScope(site *web.Site, params url.Values, p page) scope {
	names := site.SourceNames()
	s := scope{Source: params.Get("source"), Tasks: params.Get("tasks") == "1" || p.Section == "/tasks", several: len(names) > 1}
	if s.Source == "" {
		s.Source = names[0]
	}
	return s
}

// findTables records which tables the source of an open service has.
func (s *scope) findTables(ctx context.Context, site *web.Site, service *web.Service) {
	s.HasTasks, _ = web.CachedFunc(ctx, service, "has tasks", func(ctx context.Context) (bool, error) {
		_, err := site.Service(ctx, s.Source, true)
		return err == nil, err
	})
	if s.Tasks {
		s.onlyTasks, _ = web.CachedFunc(ctx, service, "only tasks", func(ctx context.Context) (bool, error) {
			events, err := site.Service(ctx, s.Source, false)
			return errors.Is(err, ops.ErrNotFound) || err == nil && events.Config().Tasks, nil
		})
	}
}

// query returns the parameters that select the scope on a page.
func (s *scope) query(path string) url.Values {
	params := url.Values{}
	if s.several {
		params.Set("source", s.Source)
	}
	if s.Tasks && path != "/tasks" {
		params.Set("tasks", "1")
	}
	return params
}

// Command returns a command line for the table. Arguments are pairs of flag
// and value. The flag "" is a positional argument, and empty values are omitted.
func (s *scope) Command(command string, pairs ...string) string {
	return s.command(oneTable, command, pairs...)
}

// SourceCommand is like Command, for a command that covers all tables of the source.
func (s *scope) SourceCommand(command string, pairs ...string) string {
	return s.command(wholeSource, command, pairs...)
}

func (s *scope) command(r reach, command string, pairs ...string) string {
	if s.several && r != wholeProcess {
		pairs = append(pairs, "--source", s.Source)
	}
	words, last := []string{"outrider", command}, []string(nil)
	for pair := range slices.Chunk(pairs, 2) {
		switch flag, value := pair[0], pair[1]; {
		case value == "":
		case flag != "":
			words = append(words, flag+"="+shell.Quote(value))
		case strings.HasPrefix(value, "-"):
			last = []string{"--", shell.Quote(value)}
		default:
			words = append(words, shell.Quote(value))
		}
	}
	if s.Tasks && r == oneTable {
		words = append(words, "--tasks")
	}
	return strings.Join(append(words, last...), " ")
}
