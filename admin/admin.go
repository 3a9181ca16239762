// Package admin serves the admin API and the web console, and has a client for the API.
//
// A Handler only records bulk operations. Run an ops.Runner to carry them out.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/api"
	"github.com/outrider-dev/outrider/admin/internal/auth"
	"github.com/outrider-dev/outrider/admin/internal/console"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// Config configures a Handler.
type Config struct {
	// Sources are the tables to serve. At least one is required. See SourceOf.
	Sources []Source

	// Prefix is the path at which the handler is mounted, such as "/outbox".
	// It is not needed with http.StripPrefix.
	Prefix string

	// Access selects the authentication methods. Without one, the handler refuses all clients.
	Access access.Config

	// Mask hides payload fields and headers even from principals who may view payloads.
	Mask ops.Mask

	// Reload reloads the process's configuration. If it fails, the previous
	// configuration must remain in use. Default: reloading is refused.
	Reload func(context.Context) error

	// Previous is the handler that this one replaces, if any. Its browser sessions stay
	// valid if Access is unchanged and has no Authenticate function.
	Previous *Handler

	// Redact removes secrets from error messages. Default: messages are unchanged.
	Redact func(string) string

	// Version is the program version that is shown to users. Optional.
	Version string

	// Logger receives sign-ins and failed authentications. Default: slog.Default().
	Logger *slog.Logger
}

// Source is a table of events or tasks. The two tables of a database share a name.
type Source struct {
	Name  string
	Tasks bool

	// Open is called for every request, concurrently, and should return the same
	// service once it has connected. An error gives the status 503, or 404 if it
	// is an ops.ErrNotFound.
	Open func(context.Context) (*ops.Service, error)
}

// SourceOf returns the Source of a service that is already open.
func SourceOf(s *ops.Service) Source {
	open := func(context.Context) (*ops.Service, error) { return s, nil }
	return Source{Name: s.Config().Source, Tasks: s.Config().Tasks, Open: open}
}

// Handler serves the console at / and the API at /api/v1. It needs no closing.
type Handler struct{ router *router }

// New returns a Handler, or an error if c is invalid. It performs no I/O.
func New(c Config) (*Handler, error) {
	site, err := c.site()
	if err != nil {
		return nil, err
	}
	r := &router{site: site, auth: auth.New(c.Access, site.Logger), pages: console.New(site), prefix: cleanPrefix(c.Prefix)}
	if c.Previous != nil && c.Previous.router.auth.Uses(c.Access) {
		r.auth = c.Previous.router.auth
	}
	if err := r.register(slices.Concat(api.Routes(site), r.pages.Routes(), r.auth.Routes(site, r.pages))); err != nil {
		return nil, err
	}
	return &Handler{r}, nil
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.router.ServeHTTP(w, r) }

func (c Config) site() (*web.Site, error) {
	if problems := c.Access.Check(); len(problems) > 0 {
		return nil, fmt.Errorf("admin: Config.Access: %w", problems[0])
	}
	if err := c.Mask.Validate(); err != nil {
		return nil, fmt.Errorf("admin: Config.Mask: %w", err)
	}
	if len(c.Sources) == 0 {
		return nil, errors.New("admin: Config.Sources is empty")
	}
	site := &web.Site{Mask: c.Mask, Version: c.Version, Logger: cmp.Or(c.Logger, slog.Default()), Redact: c.Redact, OnReload: c.Reload}
	if site.Redact == nil {
		site.Redact = func(s string) string { return s }
	}
	for i, src := range c.Sources {
		if src.Name == "" || src.Open == nil {
			return nil, fmt.Errorf("admin: Config.Sources[%d] requires Name and Open", i)
		}
		if slices.ContainsFunc(c.Sources[:i], func(s Source) bool { return s.Name == src.Name && s.Tasks == src.Tasks }) {
			return nil, fmt.Errorf("admin: Config.Sources has the name %q twice; set ops.ServiceConfig.Source", src.Name)
		}
		site.Sources = append(site.Sources, web.Source(src))
	}
	return site, nil
}
