package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateTruncateCmd struct {
	selection
	Yes bool `help:"Confirm the deletion. Without this flag, the command changes nothing and fails."`
}

func (*migrateTruncateCmd) Help() string {
	return "Deletes all events, tasks, inbox entries, delivery state, operations and audit entries, without a backup. " +
		"Adopted and captured tables are not changed. The command fails while a relay is running. " +
		"It also restores the rows of outbox_migrations if a test suite has emptied that table."
}

type truncateView struct {
	Tables   []string      `json:"tables"`
	Repaired []migrate.Set `json:"repaired,omitempty"`
}

func (c *migrateTruncateCmd) Run(t *selectedTable) (*result, error) {
	if t.Tasks {
		return nil, usagef("--tasks cannot be used with migrate truncate, which empties all of Outrider's tables")
	}
	src, err := t.oneSource()
	if err != nil {
		return nil, err
	}
	if !c.Yes {
		return nil, outrider.WithHint(errors.New("this would delete all events, tasks, inbox entries, delivery state, operations and audit entries; nothing was changed"),
			"if this is a test database, run: outrider migrate truncate"+t.args()+" --yes")
	}
	db, dialect, err := drivers.OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // Truncate has committed or failed
	done, err := migrate.Truncate(t.ctx, db, migrate.Options{Dialect: dialect, Schema: src.PostgresSchema()})
	if err != nil {
		return nil, drivers.Explain(err)
	}
	if copies, ok := t.config.CopiesOf(src); ok {
		tables, err := drivers.TruncateCopies(t.ctx, copies)
		if err != nil {
			return nil, drivers.Explain(err)
		}
		done.Tables = append(done.Tables, tables...)
	}
	return t.result(truncateView(done), func(w io.Writer) {
		for _, set := range done.Repaired {
			fmt.Fprintf(w, "restored the rows of set %s in outbox_migrations\n", set)
		}
		fmt.Fprintf(w, "emptied %s\n", plural(len(done.Tables), "table", "tables"))
	}, ""), nil
}
