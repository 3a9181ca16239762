package web

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// Refresh is the interval at which a page updates itself.
	Refresh = 4 * time.Second
	// cacheTTL is more than half of Refresh, so that any number of pages cause
	// fewer than twice the queries of one.
	cacheTTL     = Refresh * 5 / 8
	cacheEntries = 256
	loadTimeout  = 30 * time.Second
)

// Cache shares results, including errors, between requests. The zero value is ready for use.
type Cache struct {
	mu      sync.Mutex
	entries map[string]*cacheEntry
}

type cacheEntry struct {
	done    chan struct{}
	expires time.Time // zero while loading; guarded by Cache.mu
	value   any
	err     error
}

func (e *cacheEntry) expired() bool { return !e.expires.IsZero() && time.Now().After(e.expires) }

// Clear discards all results. The router calls it for each change.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.entries)
}

// Cached calls a method of s, or shares the result of a recent or running call with
// an equal request. The types of the request and result identify the method. The
// request must not contain the current time, and the result must not be modified.
func Cached[Request, Result any](ctx context.Context, s *Service, method func(context.Context, Request) (Result, error), req Request) (Result, error) {
	key, err := json.Marshal(req)
	if err != nil {
		return method(ctx, req)
	}
	return CachedFunc(ctx, s, fmt.Sprintf("%T %s", req, key), func(ctx context.Context) (Result, error) { return method(ctx, req) })
}

// CachedFunc is like Cached for a function that is identified by name.
func CachedFunc[Result any](ctx context.Context, s *Service, name string, load func(context.Context) (Result, error)) (Result, error) {
	return Start(ctx, s, name, load).Wait(ctx)
}

// Future is a result that may still be loading. It stays available after it has left the cache.
type Future[Result any] struct{ entry *cacheEntry }

// Start is like CachedFunc, but does not wait for the result.
func Start[Result any](ctx context.Context, s *Service, name string, load func(context.Context) (Result, error)) Future[Result] {
	key := fmt.Sprintf("%p %t %T %s", s.Service, CallerOf(ctx).Payloads, (*Result)(nil), name)
	cache := &s.site.Cache
	entry, created := cache.entry(key)
	if created {
		go cache.fill(ctx, entry, func(ctx context.Context) (any, error) { return load(ctx) })
	}
	return Future[Result]{entry}
}

// Wait returns the result, or the error of ctx if that ends while the result is still loading.
func (f Future[Result]) Wait(ctx context.Context) (result Result, err error) {
	select {
	case <-f.entry.done:
	case <-ctx.Done():
	}
	select {
	case <-f.entry.done:
		result, _ = f.entry.value.(Result)
		return result, f.entry.err
	default:
		return result, ctx.Err()
	}
}

func (c *Cache) entry(key string) (e *cacheEntry, created bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e = c.entries[key]; e != nil && !e.expired() {
		return e, false
	}
	if c.entries == nil {
		c.entries = map[string]*cacheEntry{}
	}
	maps.DeleteFunc(c.entries, func(_ string, e *cacheEntry) bool { return e.expired() })
	e = &cacheEntry{done: make(chan struct{})}
	if len(c.entries) < cacheEntries {
		c.entries[key] = e
	}
	return e, true
}

// fill outlives the request that started it, because other requests can be waiting.
func (c *Cache) fill(ctx context.Context, e *cacheEntry, load func(context.Context) (any, error)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.TotalLimit(loadTimeout))
	defer cancel()
	defer func() {
		// net/http recovers only its own goroutines, and a page must not stop the relay.
		if r := recover(); r != nil {
			e.err = fmt.Errorf("internal error: %v", r)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		e.expires = time.Now().Add(cacheTTL)
		close(e.done)
	}()
	e.value, e.err = load(ctx)
}
