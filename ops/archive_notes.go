package ops

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// A copy of a database has the original's records of archives, so a record does not prove that an archive
// may be removed. Each database therefore leaves notes next to the archives, and all honor the longest period.
// A note is never overwritten, because some buckets require the permission to delete for that.
const (
	noteInterval = 24 * time.Hour
	noteLifetime = 30 * 24 * time.Hour
	noteTimeout  = 20 * time.Second
	// A note's name is its writer's ID, a hyphen, and the time in this format.
	noteTime = "20060102T150405.000000Z"
)

// noteStorage is what package archive adds to Archive.
type noteStorage interface {
	ListNotes(ctx context.Context) ([]string, error)
	ReadNote(ctx context.Context, name string) ([]byte, error)
	WriteNote(ctx context.Context, name string, data []byte) error
	RemoveNote(ctx context.Context, name string) error
}

// archiveNote is specified in docs/reference/archive-format.md.
type archiveNote struct {
	Database    string  `json:"database"`
	KeepSeconds float64 `json:"keep_seconds"` // 0: forever
	Paused      bool    `json:"paused,omitempty"`
	// Archives is a sample of those that the writer has recorded, beginning with the oldest.
	// A reader that has recorded one of them shares the writer's history.
	Archives []string `json:"archives"`

	writer    string
	writtenAt time.Time
	err       error // from reading it; such a note keeps all archives
}

func (n archiveNote) name() string { return n.writer + "-" + n.writtenAt.UTC().Format(noteTime) }

// keeps reports whether the writer keeps an archive of this age.
func (n archiveNote) keeps(age time.Duration) bool {
	return n.KeepSeconds == 0 || age.Seconds() <= n.KeepSeconds
}

// reason says why the note keeps archives.
func (n archiveNote) reason() string {
	file := "notes/" + n.name() + ".json"
	switch {
	case n.err != nil:
		return fmt.Sprintf("%s is unreadable: %v", file, n.err)
	case n.Paused:
		return fmt.Sprintf("cleanup is paused in database %.200q, according to %s", n.Database, file)
	case n.KeepSeconds == 0:
		return fmt.Sprintf("database %.200q keeps them forever, according to %s", n.Database, file)
	}
	return fmt.Sprintf("database %.200q keeps them for %s, according to %s", n.Database, words.Duration(time.Duration(n.KeepSeconds)*time.Second), file)
}

// archiveNotes is one database's view of the notes at a location. It is not safe for concurrent use.
type archiveNotes struct {
	storage noteStorage
	own     archiveNote // as it would be written now
	records []opsdb.ArchiveRecord
	history []string // the archives that this database has ever recorded, oldest first
	names   []string // of all notes
	read    map[string]archiveNote
}

// openNotes returns nil if the archive has no notes, or the database has recorded no archive.
func openNotes(ctx context.Context, db *opsdb.DB, table string, p Policy) (*archiveNotes, error) {
	storage, ok := p.Archive.(noteStorage)
	if !ok {
		return nil, nil
	}
	ledger, err := readArchiveLedger(ctx, db, table)
	history := ledger.history()
	if err != nil || len(history) == 0 {
		return nil, err
	}
	n := &archiveNotes{storage: storage, records: ledger.records, history: history, read: map[string]archiveNote{}}
	if err := n.list(ctx); errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	instance, err := db.Jobs.Instance(ctx, table)
	if err != nil {
		return nil, wrap("identify the database", err)
	}
	id := sha256.Sum256([]byte(instance.Identity + " " + table))
	n.own = archiveNote{Database: instance.Name, Paused: !instance.PausedAt.IsZero(), Archives: sampleHistory(history),
		writer: fmt.Sprintf("%x", id[:8]), writtenAt: instance.Now}
	if !n.own.Paused {
		n.own.KeepSeconds = p.ArchiveKeep.Seconds()
	}
	return n, nil
}

// history returns the names of the recorded and the removed archives, oldest first.
func (l archiveLedger) history() []string {
	names := convertAll(l.records, func(r opsdb.ArchiveRecord) string { return r.Name })
	for _, r := range l.removals {
		if !r.ArchivedAt.IsZero() {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// sampleHistory returns the oldest name, which every copy has, unless a release without records of
// removals has removed it. For that case, it adds others, more of the recent ones: 76 of 60,000.
func sampleHistory(history []string) []string {
	var sample []string
	for back := 1; back < len(history); back += 1 + back/7 {
		sample = append(sample, history[len(history)-back])
	}
	sample = append(sample, history[0])
	slices.Reverse(sample)
	return sample
}

func (n *archiveNotes) list(ctx context.Context) (err error) {
	n.names, err = n.storage.ListNotes(ctx)
	return wrap("list the notes at the archive's location", err)
}

// partition returns the newest valid note of each writer, and the names of the lapsed notes. It reads none.
func (n *archiveNotes) partition() (newest []archiveNote, lapsed []string) {
	for _, name := range slices.Backward(n.names) {
		writer, at, _ := strings.Cut(name, "-")
		writtenAt, err := time.Parse(noteTime, at)
		switch {
		case err != nil:
		case n.own.writtenAt.Sub(writtenAt) > noteLifetime:
			lapsed = append(lapsed, name)
		case len(newest) == 0 || newest[len(newest)-1].writer != writer:
			newest = append(newest, archiveNote{writer: writer, writtenAt: writtenAt})
		}
	}
	return newest, lapsed
}

// load fills in a result of partition.
func (n *archiveNotes) load(ctx context.Context, note archiveNote) archiveNote {
	if known, ok := n.read[note.name()]; ok {
		return known
	}
	data, err := n.storage.ReadNote(ctx, note.name())
	if err == nil {
		err = json.Unmarshal(data, &note)
	}
	if err == nil && (len(note.Archives) == 0 || note.KeepSeconds < 0) {
		err = errors.New("it lacks archives or keep_seconds")
	}
	if err != nil {
		note = archiveNote{writer: note.writer, writtenAt: note.writtenAt, err: err}
	}
	n.read[note.name()] = note
	return note
}

// related returns the newest note of each database that shares this one's history, including its own.
func (n *archiveNotes) related(ctx context.Context) []archiveNote {
	shared := func(name string) bool {
		_, found := slices.BinarySearch(n.history, name)
		return found
	}
	newest, _ := n.partition()
	notes := convertAll(newest, func(note archiveNote) archiveNote { return n.load(ctx, note) })
	return slices.DeleteFunc(notes, func(note archiveNote) bool { return note.err == nil && !slices.ContainsFunc(note.Archives, shared) })
}

// keptArchives counts the expired archives that the notes of other databases keep.
type keptArchives struct {
	count int
	notes []archiveNote
}

// withoutKept returns the archives that all other databases allow to be removed, and adds the rest to kept.
func (n *archiveNotes) withoutKept(ctx context.Context, expired []opsdb.ArchiveRecord, kept *keptArchives) []opsdb.ArchiveRecord {
	others := slices.DeleteFunc(n.related(ctx), func(note archiveNote) bool { return note.writer == n.own.writer })
	return slices.DeleteFunc(slices.Clone(expired), func(r opsdb.ArchiveRecord) bool {
		isKept := false
		for _, note := range others {
			if !note.keeps(n.own.writtenAt.Sub(r.ArchivedAt)) {
				continue
			}
			isKept = true
			if !slices.ContainsFunc(kept.notes, func(k archiveNote) bool { return k.writer == note.writer }) {
				kept.notes = append(kept.notes, note)
			}
		}
		if isKept {
			kept.count++
		}
		return isKept
	})
}

// String is empty if no archive is kept.
func (k keptArchives) String() string {
	const maxReasons = 3
	if k.count == 0 {
		return ""
	}
	reasons := convertAll(k.notes[:min(len(k.notes), maxReasons)], archiveNote.reason)
	if more := len(k.notes) - maxReasons; more > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more notes keep them", more))
	}
	return fmt.Sprintf("%d of the expired archives cannot be removed yet, because %s", k.count, strings.Join(reasons, "; and "))
}

// refresh writes a note unless the database's newest is from the last day and still true.
func (n *archiveNotes) refresh(ctx context.Context) error {
	note := n.own
	newest, lapsed := n.partition()
	if i := slices.IndexFunc(newest, func(other archiveNote) bool { return other.writer == note.writer }); i >= 0 {
		last := n.load(ctx, newest[i])
		unchanged := last.err == nil && last.KeepSeconds == note.KeepSeconds && last.Paused == note.Paused && last.Archives[0] == note.Archives[0]
		if unchanged && note.writtenAt.Sub(last.writtenAt) < noteInterval {
			return nil
		}
		if !note.writtenAt.After(last.writtenAt) { // the clock is coarse, or was set back
			note.writtenAt = last.writtenAt.Add(time.Microsecond)
		}
	}
	data, err := json.MarshalIndent(note, "", "  ")
	if err != nil {
		return err
	}
	if err := n.storage.WriteNote(ctx, note.name(), append(data, '\n')); err != nil {
		return err
	}
	if note.KeepSeconds > 0 { // only a database that removes archives needs the permission to delete
		n.remove(ctx, lapsed)
	}
	return nil
}

// remove stops at a refusal without reporting it, because a lapsed note has no effect.
func (n *archiveNotes) remove(ctx context.Context, lapsed []string) {
	for _, name := range lapsed {
		if n.storage.RemoveNote(ctx, name) != nil {
			return
		}
	}
}

// leaveNote tells the copies of a database how long it keeps a table's archives. The error
// is fs.ErrNotExist if the archive's directory does not exist on this host.
func leaveNote(ctx context.Context, db *opsdb.DB, table string, p Policy) error {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(noteTimeout))
	defer cancel()
	notes, err := openNotes(ctx, db, table, p)
	if notes != nil {
		err = notes.refresh(ctx)
	}
	if err == nil {
		return nil
	}
	return outrider.WithHint(wrap("write the note that protects the archives from copies of this database", err),
		"check the permission to list, read and write notes/ at the archive's location, and run: outrider cleanup run")
}
