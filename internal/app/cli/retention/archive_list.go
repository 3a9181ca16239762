package retention

import (
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

type archiveListCmd struct {
	selection.Flags
	Since string `placeholder:"TIME" help:"Only archives with events created since this time, date or age."`
	Until string `placeholder:"TIME" help:"Only archives with events created before this time, date or age."`
}

func (*archiveListCmd) Scope() selection.Scope { return selection.Scope{Reads: true, Stored: true} }

func (*archiveListCmd) Help() string {
	return "Requires --config or --server, because only the configuration says where the archives are."
}

func (c *archiveListCmd) Run(t *selection.Table) (*output.Result, error) {
	req := ops.ArchivesRequest{Since: c.Since, Until: c.Until, Limit: 100}
	since, until, err := req.Period(time.Now())
	if err != nil {
		return nil, &command.UsageError{Err: err}
	}
	if t.Remote() {
		return selection.WithService(t, selection.CanInspect, func(s selection.Service) (*output.Result, error) { return listRemoteArchives(t, s, req) })
	}
	if t.File == "" || t.Given["db"] {
		return nil, command.Usagef("archive list requires --config or --server")
	}
	t.DB = "" // that of the environment
	return withArchives(t, nil, func(s archiveSelection) (*output.Result, error) {
		s.since, s.until = since, until
		return s.report(t, false)
	})
}

func listRemoteArchives(t *selection.Table, s selection.Service, req ops.ArchivesRequest) (*output.Result, error) {
	views := []ArchiveView{}
	var failures []error
	for {
		page, err := s.Archives(t.Ctx, req)
		if err != nil {
			return nil, err
		}
		if !page.Configured {
			return nil, outrider.WithHint(selection.AbsentError{Err: errors.New("the source has no archive")}, "set retention.archive on the server; see docs/guides/cleanup.md#archives")
		}
		for _, info := range page.Archives {
			views = append(views, ArchiveView{ArchiveInfo: info})
			if info.Error != "" {
				failures = append(failures, errors.New(output.Printable(info.Error)))
			}
		}
		if req.Before = page.Next; page.Next == "" {
			slices.Reverse(views)
			return reportArchives(t, views, failures)
		}
	}
}
