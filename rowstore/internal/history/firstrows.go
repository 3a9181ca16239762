package history

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// maxFirstRows allows for gaps in the new IDs. Their encoding must fit 255 characters.
	maxFirstRows = 8
	// firstRowsReload is how often a list that another process can still extend is read again.
	firstRowsReload = time.Second
)

// firstRows maps the IDs of the first delivered rows to their identities.
type firstRows map[int64]int64

func (f firstRows) ids() (ids []any) {
	for id := range f {
		ids = append(ids, id)
	}
	return ids
}

// firstRowsStore stores the first rows in the destination column of a row of {sources}, and caches
// the list for one outbox number. A cached list is never modified.
type firstRowsStore struct {
	source string
	format uint64 // changes with the settings on which identities depend

	mu     sync.Mutex
	number int64
	rows   firstRows
	loaded time.Time
}

func (s *firstRowsStore) cached(number int64) (rows firstRows, current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.number != number {
		return nil, false
	}
	return s.rows, len(s.rows) >= maxFirstRows || time.Since(s.loaded) < firstRowsReload
}

func (s *firstRowsStore) cache(number int64, rows firstRows) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.number, s.rows, s.loaded = number, rows, time.Now()
}

// load returns no rows for a list that was written with another mapping.
func (s *firstRowsStore) load(t *state.Tx, number int64) (firstRows, error) {
	var text string
	err := t.Row([]any{&text}, `select coalesce(max(destination), '') from {sources} where source = ? and number = ?`, s.source, number)
	rows := firstRows{}
	data, _ := base64.RawStdEncoding.DecodeString(text) // a damaged list is started again
	if len(data)%16 == 8 && binary.BigEndian.Uint64(data) == s.format {
		for pair := range slices.Chunk(data[8:], 16) {
			rows[int64(binary.BigEndian.Uint64(pair))] = int64(binary.BigEndian.Uint64(pair[8:]))
		}
	}
	return rows, err
}

func (s *firstRowsStore) save(t *state.Tx, number int64, rows firstRows) error {
	data := binary.BigEndian.AppendUint64(nil, s.format)
	for id, hash := range rows {
		data = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(data, uint64(id)), uint64(hash))
	}
	_, err := t.Exec(`insert into {sources} (source, destination, number) values (?, ?, ?)`+t.Upsert(`source`, `destination`, `number`),
		s.source, base64.RawStdEncoding.EncodeToString(data), number)
	return err
}
