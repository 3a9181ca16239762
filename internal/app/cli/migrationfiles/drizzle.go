package migrationfiles

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
)

const journalName = "meta/_journal.json"

// drizzle appends custom migrations to the journal of drizzle-kit 0.x. They need no snapshots,
// because they do not change the application's schema.
type drizzle struct {
	journal      journal
	entryVersion string
	next         int   // the number of the next file
	when         int64 // the earliest time of the next entry, in milliseconds
}

type journal struct {
	Version string         `json:"version"`
	Dialect string         `json:"dialect"`
	Entries []journalEntry `json:"entries"`
}

type journalEntry struct {
	Index       int    `json:"idx"`
	Version     string `json:"version"`
	When        int64  `json:"when"`
	Tag         string `json:"tag"`
	Breakpoints bool   `json:"breakpoints"`
}

func openDrizzle(t Target, dir directory) (*drizzle, error) {
	dialect, entryVersion := "postgresql", "7"
	if t.Dialect == outrider.MySQL {
		dialect, entryVersion = "mysql", "5"
	}
	d := &drizzle{journal: journal{Version: "7", Dialect: dialect}, entryVersion: entryVersion, when: t.Now.UnixMilli()}
	text, err := dir.read(journalName)
	if errors.Is(err, fs.ErrNotExist) {
		return d, refuseFolderLayout(dir)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &d.journal); err != nil {
		return nil, fmt.Errorf("%s: %w", dir.join(journalName), err)
	}
	if found := d.journal.Dialect; found != dialect && (found != "pg" || t.Dialect != outrider.Postgres) {
		return nil, fmt.Errorf("%s is for %s, but the migrations are for %s", dir.join(journalName), found, dialect)
	}
	// Drizzle skips a migration that is not later than the last one that it applied.
	for _, e := range d.journal.Entries {
		d.next, d.when = max(d.next, e.Index+1), max(d.when, e.When+1)
	}
	return d, nil
}

// refuseFolderLayout detects drizzle-kit 1, which has a directory per migration and no journal.
func refuseFolderLayout(dir directory) error {
	for _, name := range dir.names {
		if _, err := os.Stat(dir.join(name + "/migration.sql")); err == nil {
			return outrider.WithHint(fmt.Errorf("%s has a directory per migration; only the layout with %s is supported", dir.path, journalName),
				"write to an empty directory, and copy each file into a migration created by drizzle-kit generate --custom")
		}
	}
	return nil
}

func (d *drizzle) add(s migrate.Script) content {
	name := fmt.Sprintf("%04d_%s.sql", d.next, stem(s))
	d.next++
	return content{name, sqlFile(s, "--> statement-breakpoint\n")}
}

// index also lists existing files that the journal lacks, for example after a merge conflict.
func (d *drizzle) index(names []string) ([]content, error) {
	before := len(d.journal.Entries)
	for _, name := range names {
		tag := strings.TrimSuffix(name, ".sql")
		if slices.ContainsFunc(d.journal.Entries, func(e journalEntry) bool { return e.Tag == tag }) {
			continue
		}
		prefix, _, _ := strings.Cut(tag, "_")
		index, _ := strconv.Atoi(prefix)
		if n := len(d.journal.Entries); n > 0 {
			index = max(index, d.journal.Entries[n-1].Index+1)
		}
		d.journal.Entries = append(d.journal.Entries, journalEntry{index, d.entryVersion, d.when, tag, true})
		d.when++
	}
	if len(d.journal.Entries) == before {
		return nil, nil
	}
	text, err := json.MarshalIndent(d.journal, "", "  ")
	return []content{{journalName, string(text) + "\n"}}, err
}
