package history

import (
	"context"
	"sync"
)

// HighestDelivered is the highest integer row ID that a lease has delivered, or that had a delivery
// record at its first claim. A row with a higher ID is new, so a claim reads no records for it.
// The zero value is ready for use.
type HighestDelivered struct {
	mu     sync.Mutex
	id     int64
	loaded bool
}

func (h *HighestDelivered) raise(id int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.id = max(h.id, id)
}

func (h *HighestDelivered) get(ctx context.Context, r *Records) (int64, error) {
	h.mu.Lock()
	id, loaded := h.id, h.loaded
	h.mu.Unlock()
	if loaded {
		return id, nil
	}
	recorded, err := r.log.LastID(ctx, through(r.o.DB.Read))
	if err != nil {
		return 0, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.id, h.loaded = max(h.id, recorded), true
	return h.id, nil
}
