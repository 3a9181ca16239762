package cli

import (
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

type archiveListCmd struct{ selection }

func (*archiveListCmd) Scope() scope { return scope{reads: true, stored: true} }

func (*archiveListCmd) Help() string {
	return "Requires --config or --server, because only the configuration says where the archives are."
}

func (c *archiveListCmd) Run(t *selectedTable) (*result, error) {
	if t.remote() {
		return withService(t, canInspect, func(s service) (*result, error) { return listRemoteArchives(t, s) })
	}
	if t.File == "" || t.given["db"] {
		return nil, usagef("archive list requires --config or --server")
	}
	t.DB = "" // that of the environment
	return withArchives(t, nil, func(s archiveSelection) (*result, error) { return s.report(t, false) })
}

func listRemoteArchives(t *selectedTable, s service) (*result, error) {
	views := []archiveView{}
	var failures []error
	for req := (ops.ArchivesRequest{Limit: 100}); ; {
		page, err := s.Archives(t.ctx, req)
		if err != nil {
			return nil, err
		}
		if !page.Configured {
			return nil, outrider.WithHint(absentError{errors.New("the source has no archive")}, "set retention.archive on the server; see docs/guides/cleanup.md#archives")
		}
		for _, info := range page.Archives {
			views = append(views, archiveView{ArchiveInfo: info})
			if info.Error != "" {
				failures = append(failures, errors.New(printable(info.Error)))
			}
		}
		if req.Before = page.Next; page.Next == "" {
			slices.Reverse(views)
			return reportArchives(t, views, failures)
		}
	}
}
