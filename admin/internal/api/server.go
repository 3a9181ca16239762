package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// Endpoints that are not limited to one source.
var (
	Info = Endpoint[None, ServerInfo]{spec{
		id: "getInfo", method: http.MethodGet, path: "/info", role: access.Viewer, global: true,
		summary: "Get the version, the sources and the caller's permissions",
	}, info}
	Status = Endpoint[None, StatusReport]{spec{
		id: "getStatus", method: http.MethodGet, path: "/status", role: access.Viewer,
		summary: "Get the backlog of one source or all sources",
	}, status}
	Reload = Endpoint[None, ReloadResult]{spec{
		id: "reload", method: http.MethodPost, path: "/reload", role: access.Admin, global: true,
		summary: "Reload the configuration of this process",
	}, reload}
)

// ServerInfo has the fields of admin.ServerInfo.
type ServerInfo struct {
	Version   string           `json:"version"`
	Sources   []string         `json:"sources"`
	Principal access.Principal `json:"principal"`
}

func info(ctx context.Context, site *web.Site, _ Table, _ None) (ServerInfo, error) {
	return ServerInfo{Version: site.Version, Sources: site.SourceNames(), Principal: web.CallerOf(ctx).Principal}, nil
}

// StatusReport is the result of Status.
type StatusReport struct {
	Sources []ops.SourceStatus `json:"sources"`
}

// status fails if any source is unavailable, because a partial report would look healthy.
func status(ctx context.Context, site *web.Site, t Table, _ None) (StatusReport, error) {
	names := site.SourceNames()
	if t.Source != "" {
		names = []string{t.Source}
	}
	report := StatusReport{Sources: []ops.SourceStatus{}}
	for _, name := range names {
		var one ops.SourceStatus
		s, err := site.Service(ctx, name, t.Tasks)
		if err == nil {
			one, err = cached(service.Status)(s, ctx, ops.StatusRequest{})
		}
		switch {
		case err == nil:
			report.Sources = append(report.Sources, one)
		case len(names) == 1:
			return report, err
		case !errors.Is(err, ops.ErrNotFound):
			return report, fmt.Errorf("source %s: %w", name, err)
		}
	}
	return report, nil
}

// ReloadResult is the result of Reload.
type ReloadResult struct {
	Reloaded bool `json:"reloaded"`
}

func reload(ctx context.Context, site *web.Site, _ Table, _ None) (ReloadResult, error) {
	return ReloadResult{Reloaded: true}, site.Reload(ctx)
}

func searchProgress(s *web.Service, ctx context.Context, _ None) (ops.SearchProgress, error) { //nolint:revive // it has the form of a method expression
	return s.SearchProgress(ctx, web.CallerOf(ctx).Actor())
}
