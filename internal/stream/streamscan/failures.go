package streamscan

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/store"
)

// Failures groups FAILED events whose messages have the same cause.Group.
type Failures map[string]*store.FailureCount

// Failure is one FAILED event. Add does not keep its bytes, which can belong to a driver.
type Failure struct {
	Type, Class, Message []byte
	Row                  int64
	At                   time.Time
}

// Add counts an event. It allocates only for a new group or a long message.
func (f Failures) Add(destination string, e *Failure) {
	key := make([]byte, 0, 512)
	for _, part := range [][]byte{[]byte(destination), e.Type, e.Class} {
		key = append(binary.AppendUvarint(key, uint64(len(part))), part...)
	}
	key = cause.AppendGroup(key, e.Message)
	group, ok := f[string(key)]
	if !ok {
		group = &store.FailureCount{
			Destination: destination, Type: string(e.Type), Class: string(e.Class), Message: string(e.Message),
			Row: strconv.FormatInt(e.Row, 10), First: e.At, Last: e.At,
		}
		f[string(key)] = group
	}
	group.Count.N++
	if e.At.Before(group.First) {
		group.First = e.At
	}
	if e.At.After(group.Last) {
		group.Last = e.At
	}
}

// Largest returns the largest groups first. A limit of 0 or less returns all.
func (f Failures) Largest(limit int) []store.FailureCount {
	var groups []store.FailureCount
	for _, group := range f {
		groups = append(groups, *group)
	}
	slices.SortFunc(groups, func(a, b store.FailureCount) int {
		return cmp.Or(cmp.Compare(b.Count.N, a.Count.N), cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.Row, b.Row))
	})
	if limit > 0 && limit < len(groups) {
		return groups[:limit]
	}
	return groups
}
