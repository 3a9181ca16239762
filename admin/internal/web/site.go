package web

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// Source has the fields of admin.Source.
type Source struct {
	Name  string
	Tasks bool
	Open  func(context.Context) (*ops.Service, error)
}

// Site is the state that all requests share.
type Site struct {
	Sources []Source
	Mask    ops.Mask
	Version string
	Logger  *slog.Logger
	// Redact removes secrets from an error message.
	Redact func(string) string
	// OnReload is nil if the configuration cannot be reloaded. Handlers call Reload.
	OnReload func(context.Context) error
	Cache    Cache
}

// MaskFor returns what to hide from a caller. The router puts it in the context of every
// request, where ops.Service applies it to the errors that it reads.
func (s *Site) MaskFor(c Caller) ops.Mask {
	if !c.Payloads {
		return ops.Mask{All: true}
	}
	return s.Mask
}

// SourceNames returns the distinct names of the sources, in configuration order.
func (s *Site) SourceNames() []string {
	var names []string
	for _, src := range s.Sources {
		if !slices.Contains(names, src.Name) {
			names = append(names, src.Name)
		}
	}
	return names
}

// Service returns the events or tasks of a source. The name can be empty if there
// is only one source. A source without that table is an ops.ErrNotFound.
func (s *Site) Service(ctx context.Context, name string, tasks bool) (*Service, error) {
	src, err := s.source(name, tasks)
	if err != nil {
		return nil, err
	}
	service, err := src.Open(ctx)
	if err != nil {
		return nil, err
	}
	return &Service{Service: service, site: s}, nil
}

func (s *Site) source(name string, tasks bool) (Source, error) {
	names := s.SourceNames()
	hint := "select one of these sources: " + strings.Join(names, ", ")
	switch {
	case name == "" && (len(names) == 1 || len(names) == 2 && names[1] == names[0]+".copies"): // an adopted table with further destinations
		name = names[0]
	case name == "":
		return Source{}, NewProblem(http.StatusBadRequest, "the server has several sources", hint)
	case !slices.Contains(names, name):
		return Source{}, NewProblem(http.StatusNotFound, fmt.Sprintf("source %q not found", name), hint)
	}
	for _, src := range s.Sources {
		if src.Name == name && src.Tasks == tasks {
			return src, nil
		}
	}
	table := "event"
	if tasks {
		table = "task"
	}
	return Source{}, NewProblem(http.StatusNotFound, fmt.Sprintf("source %s has no %s table", name, table), "")
}
