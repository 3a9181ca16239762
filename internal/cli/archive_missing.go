package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// inventory returns the selected archives. If all are selected, it includes the missing ones.
// It only warns if it cannot read the records, so that files can be checked while the database is down.
func (s archiveSelection) inventory(t *selectedTable) (found ops.ArchiveInventory) {
	if s.all {
		err := drivers.WithRetention(t.config, s.source, func(r *ops.Retention) (err error) {
			found, err = r.ArchiveInventory(t.ctx)
			return err
		})
		switch {
		case err != nil:
			t.say("warning: missing archives cannot be detected: %s", line(t.redact(err.Error()), 500))
		case !found.Checked:
			t.say("warning: missing archives cannot be detected: table outbox_archive_records is missing or cannot be read")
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

func missingArchive(t *selectedTable, name string) error {
	return outrider.WithHint(fmt.Errorf("archive %s is missing", line(name, 128)),
		"check retention.archive and restore the files from a backup; if they were removed on purpose: outrider archive forget --all"+t.hintFlags)
}

type archiveForgetCmd struct {
	archiveFlags
	auditReason
	Names     []string `arg:"" optional:"" name:"name" help:"Missing archives to forget."`
	All       bool     `help:"Forget all missing archives."`
	OlderThan string   `placeholder:"AGE" help:"Forget the missing archives that were written more than this long ago, such as 365d."`
}

func (*archiveForgetCmd) Help() string {
	return "Only the database's record of a missing archive is deleted. The storage is not changed."
}

func (c *archiveForgetCmd) Run(t *selectedTable) (*result, error) {
	request := ops.ForgetArchivesRequest{Names: c.Names, All: c.All, Reason: c.Reason}
	if c.OlderThan != "" {
		var err error
		if request.OlderThan, err = config.ParseDuration(c.OlderThan); err != nil || request.OlderThan <= 0 {
			return nil, usagef("--older-than must be a positive duration such as 365d, got %q", c.OlderThan)
		}
	}
	if named, aged := len(c.Names) > 0, c.OlderThan != ""; named == aged && (named || !c.All) || c.All && (named || aged) {
		return nil, usagef("specify exactly one of archive names, --older-than and --all")
	}
	return withArchives(t, nil, func(s archiveSelection) (*result, error) {
		var forgotten []ops.ArchiveInfo
		err := drivers.WithRetention(t.config, s.source, func(r *ops.Retention) (err error) {
			forgotten, err = r.ForgetArchives(t.ctx, t.actor(), request)
			return err
		})
		if err != nil {
			return nil, err
		}
		names := []string{}
		for _, info := range forgotten {
			names = append(names, info.Name)
		}
		return t.result(map[string][]string{"forgotten": names}, func(w io.Writer) {
			fmt.Fprintf(w, "forgot %s\n", plural(len(names), "missing archive", "missing archives"))
		}, "outrider archive list"+t.hintFlags), nil
	})
}
