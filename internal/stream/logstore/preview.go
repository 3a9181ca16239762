package logstore

import (
	"context"
	"math"

	"github.com/outrider-dev/outrider/store"
)

// Previews reports whether a relay has asked for a preview. After a poll with Prefetch, a preview needs no query.
func (s *Store) Previews() bool { return s.previews.Load() }

// Preview implements store.StreamSession.
func (ses *session) Preview(ctx context.Context, limit int) (p store.Preview, err error) {
	ses.st.previews.Store(true)
	var end int64
	if ses.previewed != nil {
		unread := span{after: *ses.previewed, upTo: unbounded, need: func() (int, int) { return limit, math.MaxInt }}
		end, err = ses.db.log.read(ctx, unread, func(r *row) bool {
			p.Events = append(p.Events, r.rec)
			p.Bytes += r.size
			return len(p.Events) <= limit
		})
		p.Complete = len(p.Events) <= limit
	}
	if err == nil && !p.Complete {
		end, err = ses.db.log.knownEnd(ctx)
	}
	if err != nil {
		return store.Preview{}, ses.db.errorf("preview new events: %w", err)
	}
	ses.previewed = &end
	return p, nil
}
