package selection

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/rowstore"
)

// reportCommands are the reports, and the actions that they suggest. Others depend on settings that an application's file can lack.
var reportCommands = []string{"status", "doctor", "failures", "list", "show", "explain", "trace", "top", "tail", "retry", "skip", "redrive", "discard"}

const programFileHint = "set the source's address; if an application completes this file, use --server, add --embedded --db DSN to migrate status, up or down, " +
	"or add --db DSN --tasks to a command that reads, redrives or discards its tasks"

// programFile returns nil unless the selected file has no address.
func (t *Table) programFile() *config.ProgramFile {
	if info, _ := os.Stat(t.File); info == nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	data, _ := config.Read(t.File) // config.Load reports the error
	return config.AsProgramFile(t.File, data)
}

// canComplete reports whether --db provides the address of a file.
func (t *Table) canComplete(f *config.ProgramFile) bool {
	overridden := t.Given["db"] && !t.Given["config"]
	return t.DB != "" && !overridden && (f.Tasks || t.Tasks) && slices.Contains(reportCommands, strings.TrimPrefix(t.Command, "outrider "))
}

func (t *Table) loadProgramFile(f *config.ProgramFile) (*config.Config, error) {
	c, err := alldrivers.Link(f.ForReports(t.DB, t.Schema))
	if err != nil {
		return nil, err
	}
	if table := c.Sources[0].Table; t.Config == nil && table != nil && table.NextAttempt == "" && !f.HasRetryDelay {
		t.Warn("the file has no retry_delay, so the due times and counts of retries assume the default; set it under workers, or use --server")
	}
	return c, nil
}

// RequireMapping returns an error if --db alone selects a database that was prepared for an
// adopted table. Call it if the table of src is missing.
func (t *Table) RequireMapping(src config.Source) error {
	src.Table = &rowstore.Table{}
	if adopted := t.File == "" && drivers.CheckTables(t.Ctx, src) == nil; !adopted {
		return nil
	}
	return outrider.WithHint(errors.New("this database is set up for an adopted table, which cannot be read without its mapping"),
		"pass the mapping with -c FILE, or use --server; to create Outrider's own tables too, run: outrider migrate up --set all")
}
