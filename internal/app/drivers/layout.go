package drivers

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/migrate"
)

// UsesStreamLayout reports whether the set positions applies to a source: its configuration
// requires the stream layout, or its MySQL outbox has been converted or is being converted.
func UsesStreamLayout(ctx context.Context, db *sql.DB, s config.Source) (bool, error) {
	if !s.IsMySQLOutbox() || s.NeedsStreamLayout() {
		return s.NeedsStreamLayout(), nil
	}
	layout, err := migrate.ReadLayout(ctx, db)
	return err == nil && layout != migrate.RowLayout, err
}

// EnsureStreamLayout creates the native outbox of a MySQL database if it is missing, and gives it
// the stream layout. destinations are the ones that will read it; see migrate.ConvertOptions.
func EnsureStreamLayout(ctx context.Context, db *sql.DB, destinations []config.Destination) (migrate.Conversion, error) {
	var o migrate.ConvertOptions
	for _, d := range destinations {
		o.Destinations = append(o.Destinations, d.Name)
	}
	return migrate.Convert(ctx, db, o)
}

// checkConversion refuses a conversion by a start whose login lacks PROCESS. The relay has the same login, and
// would stop delivering some time later. migrate up can have another login than the relay, so it is not refused.
func (m MigrateOptions) checkConversion(ctx context.Context, db *sql.DB) error {
	if !m.AtStartup || m.ForTests {
		return nil
	}
	if err := checkStreamServer(ctx, db); err != nil {
		return err
	}
	err := myorder.CheckProcess(sqldb.New(db, outrider.MySQL, sqldb.Options{}).With(ctx))
	if !errors.Is(err, myorder.ErrNoProcess) {
		return err
	}
	var account string
	if err := db.QueryRowContext(ctx, "select current_user()").Scan(&account); err != nil {
		return err
	}
	user, host, _ := strings.CutLast(account, "@")
	quote := sqldb.For(outrider.MySQL).Literal
	return outrider.WithHint(ErrNoProcess, fmt.Sprintf("as an administrator, run: GRANT PROCESS ON *.* TO %s@%s;", quote(user), quote(host)))
}

// ErrNoProcess is the error of a start that would convert a MySQL outbox without the PROCESS privilege.
var ErrNoProcess = errors.New("several destinations need the stream layout, but the login lacks its PROCESS privilege; the outbox keeps its layout")

// ReadLayout connects to a MySQL source and returns the layout of its native outbox.
func ReadLayout(ctx context.Context, s config.Source) (migrate.Layout, error) {
	return mysqlOf(s).readLayout(ctx)
}

// requireStreamLayout refuses an outbox that migrate up has not converted yet, or cannot convert.
func requireStreamLayout(ctx context.Context, s config.Source) error {
	db, err := mysqlOf(s).openDB(forOperations)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	layout, err := migrate.ReadLayout(ctx, db)
	if err != nil || layout == migrate.StreamLayout {
		return err
	}
	err = cmp.Or(checkStreamServer(ctx, db), layout.Require(migrate.StreamLayout))
	return outrider.WithHint(fmt.Errorf("the configuration requires the stream layout, but %w", err), outrider.Hint(err))
}

// CanConvert reports whether a MySQL outbox lacks the stream layout, on a server that allows it.
func CanConvert(ctx context.Context, s config.Source) bool {
	db, err := mysqlOf(s).openDB(forOperations)
	if err != nil {
		return false
	}
	defer db.Close() // nothing was written
	layout, err := migrate.ReadLayout(ctx, db)
	return err == nil && layout != migrate.StreamLayout && checkStreamServer(ctx, db) == nil
}

// checkStreamServer returns an error with a hint if a cluster does not allow the stream layout.
func checkStreamServer(ctx context.Context, db *sql.DB) error {
	return myorder.CheckServer(sqldb.New(db, outrider.MySQL, sqldb.Options{}).With(ctx))
}
