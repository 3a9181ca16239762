package retention

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// inventory returns the selected archives. If all are selected, it includes the missing ones.
// It only warns if it cannot read the records, so that files can be checked while the database is down.
func (s archiveSelection) inventory(t *selection.Table) (found ops.ArchiveInventory) {
	if s.all {
		err := drivers.WithRetention(t.Config, s.source, func(r *ops.Retention) (err error) {
			found, err = r.ArchiveInventoryBetween(t.Ctx, s.since, s.until)
			return err
		})
		switch {
		case err != nil:
			t.Say("warning: missing archives cannot be detected: %s", output.Line(t.Redact(err.Error()), 500))
		case !found.Checked:
			t.Say("warning: missing archives cannot be detected: table outbox_archive_records is missing or cannot be read")
		default:
			return found
		}
	}
	found = ops.ArchiveInventory{}
	for _, name := range s.names {
		found.Archives = append(found.Archives, ops.ArchiveInfo{Name: name})
	}
	return found
}

func missingArchive(t *selection.Table, name string) error {
	return outrider.WithHint(fmt.Errorf("archive %s is missing", output.Line(name, 128)),
		"check retention.archive and restore the files from a backup; if it was removed on purpose: outrider archive forget "+output.Quote(output.Line(name, 128))+t.HintFlags)
}

type archiveForgetCmd struct {
	archiveFlags
	command.AuditReason
	Names     []string `arg:"" optional:"" name:"name" help:"Missing archives to forget."`
	All       bool     `help:"Forget all missing archives."`
	OlderThan string   `placeholder:"AGE" help:"Forget the missing archives that were written more than this long ago, such as 365d."`
}

func (*archiveForgetCmd) Help() string {
	return "Only the database's record of a missing archive is deleted. The storage is not changed."
}

func (c *archiveForgetCmd) Run(t *selection.Table) (*output.Result, error) {
	request := ops.ForgetArchivesRequest{Names: c.Names, All: c.All, Reason: c.Reason}
	if c.OlderThan != "" {
		var err error
		if request.OlderThan, err = config.ParseDuration(c.OlderThan); err != nil || request.OlderThan <= 0 {
			return nil, command.Usagef("--older-than must be a positive duration such as 365d, got %q", c.OlderThan)
		}
	}
	if named, aged := len(c.Names) > 0, c.OlderThan != ""; named == aged && (named || !c.All) || c.All && (named || aged) {
		return nil, command.Usagef("specify exactly one of archive names, --older-than and --all")
	}
	return withArchives(t, nil, func(s archiveSelection) (*output.Result, error) {
		var forgotten []ops.ArchiveInfo
		err := drivers.WithRetention(t.Config, s.source, func(r *ops.Retention) (err error) {
			forgotten, err = r.ForgetArchives(t.Ctx, t.Actor(), request)
			return err
		})
		if err != nil {
			return nil, err
		}
		names := []string{}
		for _, info := range forgotten {
			names = append(names, info.Name)
		}
		return t.Result(map[string][]string{"forgotten": names}, func(w io.Writer) {
			fmt.Fprintf(w, "forgot %s\n", output.Plural(len(names), "missing archive", "missing archives"))
		}, "outrider archive list"+t.HintFlags), nil
	})
}
