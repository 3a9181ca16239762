package ops

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
)

const (
	// A note's name is its ID, a hyphen, and a time in this format.
	noteTime = "20060102T150405.000000Z"
	// noteLifetime is how long a note of release 0.9.0 is valid.
	noteLifetime = 30 * 24 * time.Hour
)

// The times in the names of a record and of the note that ends it.
var (
	recordTime    = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)
	recordEndTime = recordTime.AddDate(0, 0, 1)
)

var errDamagedNote = errors.New("it is damaged")

// noteStorage is what package archive adds to Archive.
type noteStorage interface {
	ListNotes(ctx context.Context) ([]string, error)
	ReadNote(ctx context.Context, name string) ([]byte, error)
	WriteNote(ctx context.Context, name string, data []byte) error
}

// archiveNote is a file in notes/, as specified in docs/reference/archive-format.md.
//
// Of the notes with one ID, the one with the latest time counts, until 30 days after that time. Release 0.9.0 wrote
// the current time, so its notes lapse. A record has a time in the year 9999, so it never lapses, and 0.9.0 honors it too.
// No file is overwritten or deleted, because a bucket may not permit that. A later note with the same ID ends a record.
type archiveNote struct {
	Database    string  `json:"database"`
	KeepSeconds float64 `json:"keep_seconds"` // 0: forever
	// PermitsExpiry is set if no longer period can have applied to the archives that are older than the record.
	PermitsExpiry bool      `json:"permits_expiry,omitempty"`
	Paused        bool      `json:"paused,omitempty"`
	PausedAt      time.Time `json:"paused_at,omitzero"`
	// Servers has the IDs of the server that recorded a pause.
	Servers []string `json:"servers,omitempty"`
	Ended   bool     `json:"ended,omitempty"`
	// Archives is a sample of those that the writer has recorded, beginning with the oldest.
	// A reader that has recorded one of them shares the writer's history.
	Archives []string `json:"archives"`

	id  string
	at  time.Time
	err error // from reading it; such a note keeps all archives
}

func (n archiveNote) name() string { return n.id + "-" + n.at.Format(noteTime) }

func (n archiveNote) file() string { return "notes/" + n.name() + ".json" }

func (n archiveNote) isRecord() bool { return !n.at.Before(recordTime) }

// keeps reports whether the note protects an archive of this age.
func (n archiveNote) keeps(age time.Duration) bool {
	return n.KeepSeconds == 0 || age.Seconds() <= n.KeepSeconds
}

// exceeds reports whether the note protects archives for longer than keep, where 0 means forever.
func (n archiveNote) exceeds(keep time.Duration) bool {
	return n.Paused || keep > 0 && (n.KeepSeconds == 0 || n.KeepSeconds > keep.Seconds())
}

// end returns the note that ends n. It has a period of one second, because 0.9.0 does not know Ended.
func (n archiveNote) end(database string) archiveNote {
	end := archiveNote{Database: database, KeepSeconds: 1, Ended: true, Archives: n.Archives[:1], id: n.id, at: recordEndTime}
	if !n.isRecord() { // its writer may still be running, and its next note must count
		end.at = n.at.Add(time.Microsecond)
	}
	return end
}

func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// noteDirectory is the view of notes/ for one table of one database. It has only the related notes,
// which are those of databases that share the table's history. It is not safe for concurrent use.
type noteDirectory struct {
	storage noteStorage
	history []string // the archives that the database has ever recorded, oldest first
	names   []string // of all notes, in ascending order
	read    map[string]archiveNote
}

func (d *noteDirectory) list(ctx context.Context) (err error) {
	d.names, err = d.storage.ListNotes(ctx)
	return wrap("list the notes at the archive's location", err)
}

// newRecord names a record. The ID begins with a hash of the oldest archive, so that a damaged record affects only related databases.
func (d *noteDirectory) newRecord(n archiveNote) archiveNote {
	n.id, n.at, n.Archives = shortHash(d.history[0])+"."+rand.Text()[:12], recordTime, sampleHistory(d.history)
	return n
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

// unread returns all notes with only their IDs and times, the latest of each ID first.
func (d *noteDirectory) unread() (notes []archiveNote) {
	for _, name := range slices.Backward(d.names) {
		id, suffix, _ := strings.Cut(name, "-")
		if at, err := time.Parse(noteTime, suffix); err == nil {
			notes = append(notes, archiveNote{id: id, at: at})
		}
	}
	return notes
}

// current returns the related notes that have neither ended nor lapsed.
func (d *noteDirectory) current(ctx context.Context, now time.Time) []archiveNote {
	latest := slices.CompactFunc(d.unread(), func(a, b archiveNote) bool { return a.id == b.id })
	latest = slices.DeleteFunc(latest, func(n archiveNote) bool { return n.at.Equal(recordEndTime) || now.Sub(n.at) > noteLifetime })
	notes := convertAll(latest, func(n archiveNote) archiveNote { return d.load(ctx, n) })
	return slices.DeleteFunc(notes, func(n archiveNote) bool { return n.Ended || !d.isRelated(n) })
}

// hasLapsingNoteWithin reports whether a related database has had a period of at most keep under release 0.9.0.
// It also reads lapsed notes, because the newer ones can all be about a pause.
func (d *noteDirectory) hasLapsingNoteWithin(ctx context.Context, keep time.Duration) bool {
	const maxRead = 100
	notes := slices.DeleteFunc(d.unread(), archiveNote.isRecord)
	slices.SortFunc(notes, func(a, b archiveNote) int { return b.at.Compare(a.at) })
	return slices.ContainsFunc(notes[:min(len(notes), maxRead)], func(unread archiveNote) bool {
		n := d.load(ctx, unread)
		return n.err == nil && !n.Ended && d.isRelated(n) && !n.exceeds(keep)
	})
}

func (d *noteDirectory) load(ctx context.Context, note archiveNote) archiveNote {
	if known, ok := d.read[note.name()]; ok {
		return known
	}
	data, err := d.storage.ReadNote(ctx, note.name())
	if err == nil && (json.Unmarshal(data, &note) != nil || len(note.Archives) == 0 || note.KeepSeconds < 0) {
		err = errDamagedNote
	}
	if errors.Is(err, fs.ErrNotExist) { // callers take that error for a missing directory
		err = errors.New("it is listed, but does not exist")
	}
	if err != nil {
		note = archiveNote{id: note.id, at: note.at, err: err}
	}
	d.read[note.name()] = note
	return note
}

func (d *noteDirectory) isRelated(n archiveNote) bool {
	if n.err != nil {
		oldest, _, known := strings.Cut(n.id, ".")
		return !known || slices.ContainsFunc(d.history, func(name string) bool { return shortHash(name) == oldest })
	}
	return slices.ContainsFunc(n.Archives, func(name string) bool {
		_, found := slices.BinarySearch(d.history, name)
		return found
	})
}

// assume adds notes to the view, without storing them.
func (d *noteDirectory) assume(notes ...archiveNote) {
	for _, n := range notes {
		d.names, d.read[n.name()] = append(d.names, n.name()), n
	}
	slices.Sort(d.names)
}

// write stores notes in the given order, and stops at an error.
func (d *noteDirectory) write(ctx context.Context, notes ...archiveNote) error {
	for _, n := range notes {
		data, err := json.MarshalIndent(n, "", "  ")
		if err == nil {
			err = d.storage.WriteNote(ctx, n.name(), append(data, '\n'))
		}
		if err != nil {
			return err
		}
		d.assume(n)
	}
	return nil
}
