package schema

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	refreshInterval = 30 * time.Second
	minRetryDelay   = time.Second
	maxRetryDelay   = 15 * time.Second
	loadTimeout     = time.Minute
	maxLoads        = 8
	maxEntries      = 10_000

	// A relay waits for loads only during the first briefWait of each waitPeriod. This
	// spares the store a delayed retry for each key when a source responds quickly.
	briefWait  = 100 * time.Millisecond
	waitPeriod = time.Second
)

// ErrLoading is the cause of an UnavailableError until the first load has ended.
var ErrLoading = errors.New("it is being loaded")

// cache loads values in the background. After a value has been loaded once, it
// remains usable while refreshes fail.
type cache[K comparable, V any] struct {
	load  func(ctx context.Context, key K, previous V) (V, error)
	slots chan struct{}

	mu          sync.Mutex
	entries     map[K]cacheEntry[V]
	periodStart time.Time
}

type cacheEntry[V any] struct {
	value   V
	err     error // nil once there is a value
	delay   time.Duration
	expires time.Time
	loading chan struct{} // closed when the current load ends; nil if there is none
}

func newCache[K comparable, V any](load func(context.Context, K, V) (V, error)) *cache[K, V] {
	return &cache[K, V]{load: load, slots: make(chan struct{}, maxLoads), entries: map[K]cacheEntry[V]{}}
}

// get waits for a missing value until its load or ctx ends.
func (c *cache[K, V]) get(ctx context.Context, key K) cacheEntry[V] {
	e := c.peek(ctx, key)
	if e.err == nil || e.loading == nil {
		return e
	}
	select {
	case <-e.loading:
		return c.peek(ctx, key)
	case <-ctx.Done():
		return e
	}
}

// getPromptly is like get, but waits at most briefWait.
func (c *cache[K, V]) getPromptly(key K) cacheEntry[V] {
	if e := c.peek(context.Background(), key); e.err == nil || e.loading == nil {
		return e
	}
	c.mu.Lock()
	if time.Since(c.periodStart) >= waitPeriod {
		c.periodStart = time.Now()
	}
	deadline := c.periodStart.Add(briefWait)
	c.mu.Unlock()
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return c.get(ctx, key)
}

// peek returns the current entry, and starts a load if one is due.
func (c *cache[K, V]) peek(ctx context.Context, key K) cacheEntry[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, known := c.entries[key]
	if !known {
		if e.err = ErrLoading; !c.makeRoom() {
			return e
		}
	}
	if e.loading == nil && time.Until(e.expires) <= 0 {
		e.loading = make(chan struct{})
		c.entries[key] = e
		go c.refresh(context.WithoutCancel(ctx), key, e)
	}
	return e
}

// makeRoom evicts failed entries from a full cache, and then expired ones if necessary.
func (c *cache[K, V]) makeRoom() bool {
	if len(c.entries) >= maxEntries {
		maps.DeleteFunc(c.entries, func(_ K, e cacheEntry[V]) bool { return e.loading == nil && e.err != nil })
	}
	if len(c.entries) >= maxEntries {
		maps.DeleteFunc(c.entries, func(_ K, e cacheEntry[V]) bool { return e.loading == nil && time.Until(e.expires) <= 0 })
	}
	return len(c.entries) < maxEntries
}

func (c *cache[K, V]) refresh(ctx context.Context, key K, e cacheEntry[V]) {
	defer close(e.loading)
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	c.slots <- struct{}{}
	value, err := c.load(ctx, key, e.value)
	<-c.slots
	if err == nil {
		e.value, e.err, e.delay = value, nil, refreshInterval
	} else if e.err != nil {
		e.err, e.delay = err, min(max(2*e.delay, minRetryDelay), maxRetryDelay)
	}
	e.loading, e.expires = nil, time.Now().Add(e.delay)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[key] = e
}

// result returns the value, or an *InvalidError or *UnavailableError.
func (e cacheEntry[V]) result(ref Ref) (V, error) {
	if _, invalid := errors.AsType[*InvalidError](e.err); e.err == nil || invalid {
		return e.value, e.err
	}
	return e.value, &UnavailableError{ref, e.err, max(time.Until(e.expires), e.delay/4, minRetryDelay)}
}
