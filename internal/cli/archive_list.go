package cli

import (
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

type archiveListCmd struct{ selection }

func (*archiveListCmd) Help() string {
	return "Requires --config or --server, because only the configuration says where the archives are."
}

func (c *archiveListCmd) Run(a *app) error {
	if c.remote(a) {
		return withService(a, &c.selection, canInspect, func(s service) error { return listRemoteArchives(a, s) })
	}
	if c.File == "" || a.given["db"] {
		return usagef("archive list requires --config or --server")
	}
	local := archiveFlags{File: c.File, Source: c.Source, Tasks: c.Tasks}
	return local.with(a, nil, func(s archiveSelection) error { return s.report(a, false) })
}

func listRemoteArchives(a *app, s service) error {
	views := []archiveView{}
	var failures []error
	for req := (ops.ArchivesRequest{Limit: 100}); ; {
		page, err := s.Archives(a.ctx, req)
		if err != nil {
			return err
		}
		if !page.Configured {
			return outrider.WithHint(absentError{errors.New("the source has no archive")}, "set retention.archive on the server; see docs/guides/cleanup.md#archives")
		}
		for _, info := range page.Archives {
			views = append(views, archiveView{ArchiveInfo: info})
			if info.Error != "" {
				failures = append(failures, errors.New(printable(info.Error)))
			}
		}
		if req.Before = page.Next; page.Next == "" {
			slices.Reverse(views)
			return reportArchives(a, views, failures)
		}
	}
}
