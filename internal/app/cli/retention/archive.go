package retention

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Archive is the command archive.
type Archive struct {
	List    archiveListCmd    `cmd:"" help:"List archives, oldest first."`
	Verify  archiveVerifyCmd  `cmd:"" help:"Read archives back and check them against their manifests. Report those that are missing."`
	Forget  archiveForgetCmd  `cmd:"" help:"Acknowledge that missing archives were removed on purpose."`
	Restore archiveRestoreCmd `cmd:"" help:"Copy archived events to a separate table or to standard output. Nothing is delivered."`
	Upgrade archiveUpgradeCmd `cmd:"" help:"Rewrite Parquet archives of format version 1 into the directory that analysts query."`
}

// archiveFlags select the archives of one source.
type archiveFlags struct {
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"Configuration file with retention.archive."`
	Source string `placeholder:"NAME" help:"Source to use, if the file has several."`
	Tasks  bool   `help:"Use the archives of tasks instead of events."`
}

func (f *archiveFlags) Selection() selection.Flags {
	return selection.Flags{File: f.File, Source: f.Source, Tasks: f.Tasks}
}

// archiveSelection is a set of archives and their source's database. The pool
// connects on first use, so files can be read while the database is down.
type archiveSelection struct {
	*archive.Archive
	source  config.Source
	all     bool // no archive was named
	names   []string
	db      *sql.DB
	dialect outrider.Dialect

	since, until time.Time // of the events; zero is no bound
}

// withArchives calls run with the named archives, or with all if names is empty.
func withArchives(t *selection.Table, names []string, run func(archiveSelection) (*output.Result, error)) (*output.Result, error) {
	src, err := t.OneSource()
	if err != nil {
		return nil, err
	}
	if src.Retention == nil || src.Retention.Archive == nil {
		return nil, outrider.WithHint(selection.AbsentError{Err: fmt.Errorf("source %s has no archive", src.Name)}, "set retention.archive; see docs/guides/cleanup.md#archives")
	}
	s := archiveSelection{source: src, all: len(names) == 0, names: names}
	if s.db, s.dialect, err = drivers.OpenExistingDB(src); err != nil {
		return nil, err
	}
	defer s.db.Close()
	if s.Archive, err = drivers.OpenArchive(src, src.Retention.Archive, s.db); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		if s.names, err = s.List(t.Ctx); err != nil {
			return nil, err
		}
	}
	r, err := run(s)
	if errors.Is(err, archive.ErrNotFound) {
		err = outrider.WithHint(err, "outrider archive list"+t.HintFlags)
	}
	return r, err
}

// ArchiveView is the JSON form of an archive.
type ArchiveView struct {
	ops.ArchiveInfo
	Verified bool `json:"verified,omitempty"`
}

// report prints every archive, and then fails if any had an error.
func (s archiveSelection) report(t *selection.Table, verify bool) (*output.Result, error) {
	inventory := s.inventory(t)
	if verify && len(inventory.Archives) == 0 {
		return nil, s.requireAny()
	}
	views := []ArchiveView{}
	var failures []error
	infos, errs := readahead.All(inventory.Archives, func(listed ops.ArchiveInfo) (ops.ArchiveInfo, error) {
		if listed.Record.Absent() {
			return listed, nil
		}
		return drivers.DescribeArchive(t.Ctx, s.Archive, listed.Name)
	})
	for i, listed := range inventory.Archives {
		name := listed.Name
		if listed.Record == ops.ArchiveMissing {
			views, failures = append(views, ArchiveView{ArchiveInfo: listed}), append(failures, missingArchive(t, name))
			continue
		}
		if listed.Record == ops.ArchiveExpired {
			views = append(views, ArchiveView{ArchiveInfo: listed})
			continue
		}
		info, err := infos[i], errs[i]
		if !info.Overlaps(s.since, s.until) {
			continue
		}
		info.Record = listed.Record
		v := ArchiveView{ArchiveInfo: info}
		if err == nil && verify {
			if !t.JSON {
				t.Say("verifying %s (%d of %d)", name, i+1, len(inventory.Archives))
			}
			_, err = s.Verify(t.Ctx, name)
			v.Verified = err == nil
		}
		if t.Ctx.Err() != nil {
			return nil, t.Ctx.Err()
		}
		if err != nil {
			v.Error, failures = t.Redact(err.Error()), append(failures, err)
		}
		views = append(views, v)
	}
	if s.all && verify {
		s.warnOfQueryResults(t, views)
	}
	return reportArchives(t, views, failures)
}

func reportArchives(t *selection.Table, views []ArchiveView, failures []error) (*output.Result, error) {
	r := t.Result(map[string][]ArchiveView{"archives": views}, func(w io.Writer) { printArchives(w, views) }, "")
	if len(failures) > 0 {
		return r, fmt.Errorf("%d of %s failed: %w", len(failures), output.Plural(len(views), "archive", "archives"), failures[0])
	}
	return r, nil
}

func printArchives(w io.Writer, views []ArchiveView) {
	if len(views) == 0 {
		fmt.Fprintln(w, "no archives found")
		return
	}
	seconds := func(timestamp string) string {
		whole, _, _ := strings.Cut(timestamp, ".")
		return whole
	}
	rows := [][]string{{"NAME", "FORMAT", "EVENTS", "BYTES", "ROWS", "CREATED (UTC)", "STATUS"}}
	for _, v := range views {
		row := []string{output.Line(v.Name, 128), "-", "-", "-", "-", "-"}
		if m := v.ArchiveInfo; m.Version != 0 {
			row = []string{m.Name, m.Format, strconv.FormatInt(m.Events, 10), strconv.FormatInt(m.Bytes, 10),
				output.Line(m.Rows.Min+".."+m.Rows.Max, 80), output.Line(seconds(m.Created.Min)+".."+seconds(m.Created.Max), 80)}
		}
		status := "-"
		if v.Verified {
			status = "verified"
		} else if v.Error != "" {
			status = output.Line(v.Error, 200)
		} else if v.Record == ops.ArchiveExpired {
			status = "expired"
		}
		if v.Record == ops.ArchiveNotRecorded && v.Error == "" {
			status = strings.TrimPrefix(status+", not recorded", "-, ")
		}
		rows = append(rows, append(row, status))
	}
	output.Table(w, rows...)
}

// requireAny keeps a wrong path or an unmounted volume from looking like success.
func (s archiveSelection) requireAny() error {
	if len(s.names) > 0 {
		return nil
	}
	return outrider.WithHint(selection.AbsentError{Err: errors.New("no archives found")}, "check retention.archive and the source's name; cleanup writes the first archive when events expire")
}

type archiveVerifyCmd struct {
	archiveFlags
	Names []string `arg:"" optional:"" name:"name" help:"Archives to verify. Default: all."`
}

func (*archiveVerifyCmd) Scope() selection.Scope { return selection.Scope{Reads: true, Stored: true} }

func (c *archiveVerifyCmd) Run(t *selection.Table) (*output.Result, error) {
	return withArchives(t, c.Names, func(s archiveSelection) (*output.Result, error) {
		if t.OneOfSeveral && !s.all {
			stored, err := s.List(t.Ctx)
			if err != nil {
				return nil, err
			}
			if !slices.ContainsFunc(s.names, func(name string) bool { return slices.Contains(stored, name) }) {
				return nil, selection.AbsentError{Err: fmt.Errorf("%w: %s", archive.ErrNotFound, output.Line(s.names[0], 128))}
			}
		}
		return s.report(t, true)
	})
}

type archiveRestoreCmd struct {
	archiveFlags
	Names []string `arg:"" optional:"" name:"name" help:"Archives to restore."`
	All   bool     `help:"Restore all archives of the source."`
	Table string   `placeholder:"NAME" help:"Table to create or extend in the source's database. Default: JSON lines on standard output."`
}

func (c *archiveRestoreCmd) Run(t *selection.Table) (*output.Result, error) {
	if c.All == (len(c.Names) > 0) {
		return nil, command.Usagef("specify either archive names or --all")
	}
	return withArchives(t, c.Names, func(s archiveSelection) (*output.Result, error) {
		if err := s.requireAny(); err != nil {
			return nil, err
		}
		if missing := len(s.inventory(t).Missing()); missing > 0 {
			t.Say("warning: %s cannot be restored; see: outrider archive list%s", output.Plural(missing, "missing archive", "missing archives"), t.HintFlags)
		}
		if !t.Given["table"] {
			return nil, s.printEvents(t)
		}
		restored, err := s.RestoreTable(t.Ctx, s.names, s.db, s.dialect, c.Table)
		if errors.Is(err, archive.ErrConfig) {
			return nil, &command.UsageError{Err: err}
		} else if err != nil {
			return nil, err
		}
		return t.Result(struct {
			Table string `json:"table"`
			archive.Restored
		}{c.Table, restored}, func(w io.Writer) { fmt.Fprintf(w, "%s: %s\n", c.Table, describeRestore(restored)) }, ""), nil
	})
}

func (s archiveSelection) printEvents(t *selection.Table) error {
	out := bufio.NewWriter(t.Out)
	var result archive.Restored
	err := archive.WriteJSON(controlEscaper{out}, func(yield func(store.Retained) error) (err error) {
		result, err = s.Restore(t.Ctx, s.names, yield)
		return err
	})
	if err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	t.Say("%s", describeRestore(result))
	return nil
}

func describeRestore(r archive.Restored) string {
	return fmt.Sprintf("restored %s from %s, skipped %s", output.Plural(int(r.Events), "event", "events"),
		output.Plural(r.Archives, "archive", "archives"), output.Plural(int(r.Duplicates), "duplicate", "duplicates"))
}

// controlEscaper escapes DEL and the C1 controls in whole JSON lines. JSON permits
// them, but terminals interpret them.
type controlEscaper struct{ out *bufio.Writer }

func (e controlEscaper) Write(p []byte) (n int, err error) {
	for i, r := range string(p) {
		if r >= 0x7f && r <= 0x9f {
			_, err = fmt.Fprintf(e.out, `\u%04x`, r)
		} else {
			_, err = e.out.WriteRune(r)
		}
		if err != nil {
			return i, err
		}
	}
	return len(p), nil
}
