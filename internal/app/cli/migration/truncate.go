package migration

import (
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateTruncateCmd struct {
	selection.Flags
	Yes bool `help:"Confirm the deletion. Without this flag, the command changes nothing and fails."`
}

func (*migrateTruncateCmd) Help() string {
	return "Deletes all events, tasks, inbox entries, delivery state, operations and audit entries, without a backup. " +
		"Adopted and captured tables are not changed. The command fails while a relay is running. " +
		"It also restores the rows of outbox_migrations if a test suite has emptied that table."
}

// TruncateView is the result of migrate truncate.
type TruncateView struct {
	Tables   []string      `json:"tables"`
	Repaired []migrate.Set `json:"repaired,omitempty"`
}

func (c *migrateTruncateCmd) Run(t *selection.Table) (*output.Result, error) {
	if t.Tasks {
		return nil, command.Usagef("--tasks cannot be used with migrate truncate, which empties all of Outrider's tables")
	}
	src, err := t.OneSource()
	if err != nil {
		return nil, err
	}
	if !c.Yes {
		return nil, outrider.WithHint(errors.New("this would delete all events, tasks, inbox entries, delivery state, operations and audit entries; nothing was changed"),
			"if this is a test database, run: outrider migrate truncate"+t.Args()+" --yes")
	}
	db, dialect, err := drivers.OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // Truncate has committed or failed
	done, err := migrate.Truncate(t.Ctx, db, migrate.Options{Dialect: dialect, Schema: src.PostgresSchema()})
	if err != nil {
		return nil, drivers.Explain(err)
	}
	if copies, ok := t.Config.CopiesOf(src); ok {
		tables, err := drivers.TruncateCopies(t.Ctx, copies)
		if err != nil {
			return nil, drivers.Explain(err)
		}
		done.Tables = append(done.Tables, tables...)
	}
	return t.Result(TruncateView(done), func(w io.Writer) {
		for _, set := range done.Repaired {
			fmt.Fprintf(w, "restored the rows of set %s in outbox_migrations\n", set)
		}
		fmt.Fprintf(w, "emptied %s\n", output.Plural(len(done.Tables), "table", "tables"))
	}, ""), nil
}
