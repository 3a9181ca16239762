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
func (s archiveSelection) inventory(a *app) (found ops.ArchiveInventory) {
	if s.all {
		err := drivers.WithRetention(a.config, s.source, func(r *ops.Retention) (err error) {
			found, err = r.ArchiveInventory(a.ctx)
			return err
		})
		switch {
		case err != nil:
			a.say("warning: missing archives cannot be detected: %s", line(a.redact(err.Error()), 500))
		case !found.Checked:
			a.say("warning: missing archives cannot be detected: table outbox_archive_records is missing or cannot be read")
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

func missingArchive(a *app, name string) error {
	return outrider.WithHint(fmt.Errorf("archive %s is missing", line(name, 128)),
		"check retention.archive and restore the files from a backup; if they were removed on purpose: outrider archive forget --all"+a.flags)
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

func (c *archiveForgetCmd) Run(a *app) error {
	request := ops.ForgetArchivesRequest{Names: c.Names, All: c.All, Reason: c.Reason}
	if c.OlderThan != "" {
		var err error
		if request.OlderThan, err = config.ParseDuration(c.OlderThan); err != nil || request.OlderThan <= 0 {
			return usagef("--older-than must be a positive duration such as 365d, got %q", c.OlderThan)
		}
	}
	if named, aged := len(c.Names) > 0, c.OlderThan != ""; named == aged && (named || !c.All) || c.All && (named || aged) {
		return usagef("specify exactly one of archive names, --older-than and --all")
	}
	return c.with(a, nil, func(s archiveSelection) error {
		return drivers.WithRetention(a.config, s.source, func(r *ops.Retention) error {
			forgotten, err := r.ForgetArchives(a.ctx, a.actor(), request)
			if err != nil {
				return err
			}
			names := []string{}
			for _, info := range forgotten {
				names = append(names, info.Name)
			}
			return a.print(map[string][]string{"forgotten": names}, func(w io.Writer) {
				fmt.Fprintf(w, "forgot %s\n", plural(len(names), "missing archive", "missing archives"))
			}, "outrider archive list"+a.flags)
		})
	})
}
