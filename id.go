package outrider

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
	"uuid"
)

// NewID makes an event id: a UUID of version 7 (RFC 9562). Of two calls in one
// process the later one gives the greater id, whatever becomes of the clock.
func NewID() string { return ids.next(time.Now()) }

// ids is one for the process, so that ids ascend over all outboxes in it.
var ids idSource

// idSource makes ids by method 3 of RFC 9562, section 6.2: the 12 bits behind
// the milliseconds are a fraction of a millisecond. Where that doesn't grow,
// because calls come too fast or the clock was set back, it counts on by one.
type idSource struct{ last atomic.Uint64 }

func (s *idSource) next(now time.Time) string {
	const perMilli = uint64(time.Millisecond)
	ns := uint64(now.UnixNano())
	t := ns/perMilli<<12 | ns%perMilli<<12/perMilli
	for {
		last := s.last.Load()
		t = max(t, last+1)
		if s.last.CompareAndSwap(last, t) {
			break
		}
	}
	var u uuid.UUID
	binary.BigEndian.PutUint64(u[:8], t>>12<<16|0x7000|t&0xfff)
	_, _ = rand.Read(u[8:]) // never fails: the process ends instead
	u[8] = u[8]&0x3f | 0x80
	return u.String()
}

// ParseID checks that s is a UUID in its text form of 36 characters, of any
// version, and gives it in lower case as every database shows it. The nil UUID
// is refused: it is what a variable that nobody set looks like, and consumers
// would drop all such events but the first.
func ParseID(s string) (string, error) {
	const want = "expected a UUID such as 0190163d-8694-739b-aea5-966c26f8ad91"
	u, err := uuid.Parse(s)
	if err != nil || len(s) != 36 {
		return "", fmt.Errorf("%.40q is not a valid id: %s", s, want)
	}
	if u == uuid.Nil() {
		return "", fmt.Errorf("the nil UUID is not allowed: %s", want)
	}
	return strings.ToLower(s), nil
}
