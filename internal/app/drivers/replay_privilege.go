package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/rowstore"
)

// insertPrivilegeSQL takes a schema, which can be empty, and a table. It returns the role, and whether that can insert.
var insertPrivilegeSQL = map[outrider.Dialect]string{
	outrider.Postgres: `select current_user, has_any_column_privilege(t, 'insert')
		from to_regclass(concat_ws('.', quote_ident(nullif($1::text, '')), quote_ident($2::text))) t where t is not null`,
	outrider.MySQL: `select current_user, instr(privileges, 'insert') > 0 from information_schema.columns
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by 2 desc limit 1`,
}

// missingInsertPrivilege implements ops.ServiceConfig.MissingInsertPrivilege. The default grants omit that privilege.
func missingInsertPrivilege(ctx context.Context, src config.Source) (string, error) {
	query, ok := insertPrivilegeSQL[src.Dialect()]
	if !ok {
		return "", nil
	}
	db, _, err := openTableDB(src)
	if err != nil {
		return "", err
	}
	defer db.Close() // nothing was written
	var role string
	var granted bool
	schema, table := rowstore.CutName(tableName(src))
	err = db.QueryRowContext(ctx, query, schema, table).Scan(&role, &granted)
	if granted || errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return fmt.Sprintf("%s lacks INSERT on %s, which a replay from the archive needs in the process that runs it. "+
		"Before you start it, repeat `outrider migrate grants --with insert` with your configuration file and roles, and apply its output", role, tableName(src)), err
}
