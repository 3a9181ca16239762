package migration

import (
	"database/sql"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateBellCmd struct {
	schema
	State string `arg:"" optional:"" help:"on creates the trigger; off drops it. Omit to show the current state."`
}

func (c *migrateBellCmd) Run(t *selection.Table) (*output.Result, error) {
	if c.State != "" && c.State != "on" && c.State != "off" {
		return nil, command.Usagef("the doorbell state must be on or off, got %q", c.State)
	}
	return c.existing(t, func(src config.Source, _ migrate.Options, db *sql.DB) (*output.Result, error) {
		if src.Postgres == nil {
			return nil, command.Usagef("the doorbell uses LISTEN/NOTIFY and requires PostgreSQL")
		}
		if c.State == "" {
			return c.tell(t, db)
		}
		if err := migrate.Doorbell(t.Ctx, db, c.State == "on"); err != nil {
			return nil, err
		}
		if c.State == "off" {
			return c.say(t, "off", "", "remove `doorbell: true` from the source's configuration; relays now poll for events")
		}
		prepares, err := migrate.Prepares(t.Ctx, db)
		if err != nil {
			return nil, err
		}
		warning := ""
		if prepares {
			warning = "this server allows prepared transactions (two-phase commit); PREPARE TRANSACTION fails if the transaction enqueues an event while a relay is idle, so turn the doorbell off if your application uses it"
		}
		return c.say(t, "on", warning, "set `doorbell: true` in the source's configuration")
	})
}

func (c *migrateBellCmd) say(t *selection.Table, state, warning, next string) (*output.Result, error) {
	view := struct {
		Doorbell string `json:"doorbell"`
		Warning  string `json:"warning,omitempty"`
	}{state, warning}
	return t.Result(view, func(w io.Writer) {
		fmt.Fprintf(w, "the doorbell is %s\n", state)
		if warning != "" {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
	}, next), nil
}

// tell says how it is.
func (c *migrateBellCmd) tell(t *selection.Table, db *sql.DB) (*output.Result, error) {
	on, err := migrate.HasDoorbell(t.Ctx, db)
	if err != nil {
		return nil, err
	}
	if on {
		return c.say(t, "on", "", "outrider migrate doorbell off"+c.flags(t))
	}
	return c.say(t, "off", "", "outrider migrate doorbell on"+c.flags(t))
}
