package migration

import (
	"database/sql"
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/migrate"
)

func writeCaptureInstall(w io.Writer, src config.Source, r *capture.Result) {
	switch {
	case r == nil:
	case r.Granted:
		fmt.Fprintf(w, "allowed the owner of %s to add partitions\n", output.Printable(src.Captured.Name))
	case r.Changed:
		fmt.Fprintf(w, "installed %s capture of %s; copied %s\n", src.Capture, output.Printable(src.Captured.Name), output.Plural(int(r.Copied), "existing row", "existing rows"))
	}
}

// refuseDropWhileCapturing protects the application: without these tables, a trigger
// would reject its rows and a slot would fill its disk.
func refuseDropWhileCapturing(t *selection.Table, o migrate.Options, db *sql.DB) error {
	if o.To != 0 || o.Set != "" && o.Set != migrate.Stream && o.Set != migrate.Capture {
		return nil
	}
	if state, err := (capture.DB{DB: db, Dialect: o.Dialect}).State(t.Ctx); state == nil {
		return err
	}
	return outrider.WithHint(errors.New("these tables are in use by capture"), "first run: outrider capture remove")
}
