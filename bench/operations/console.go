package main

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/ops"
)

// refresh is the interval at which a page updates itself.
const refresh = 4 * time.Second

// console is a running web console.
type console struct {
	*httptest.Server
	service atomic.Pointer[ops.Service]
	retired []*ops.Service // keeps their addresses, which are cache keys, from being reused
}

func newConsole(s *ops.Service) (*console, error) {
	c := &console{}
	c.service.Store(s)
	open := func(context.Context) (*ops.Service, error) { return c.service.Load(), nil }
	handler, err := admin.New(admin.Config{Sources: []admin.Source{{Name: "default", Open: open}},
		Access: access.Config{Authenticate: func(*http.Request) (access.Principal, bool) {
			return access.Principal{Name: "admin", Role: access.Admin}, true
		}}, Logger: silent})
	if err != nil {
		return nil, err
	}
	c.Server = httptest.NewServer(handler)
	return c, nil
}

func (c *console) get(ctx context.Context, path, accept string, body io.Writer) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", accept)
	response, err := c.Client().Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // read-only
	_, err = io.Copy(body, response.Body)
	return cmp.Or(err, expect("status of "+path, response.StatusCode, http.StatusOK))
}

// uncached loads a page through a new service, for which nothing is cached.
func (c *console) uncached(ctx context.Context, path string) (string, error) {
	s, err := ops.NewService(c.service.Load().Config())
	if err != nil {
		return "", err
	}
	c.retired = append(c.retired, c.service.Swap(s))
	var html strings.Builder
	err = c.get(ctx, path, "text/html", &html)
	return html.String(), err
}

var assetPath = regexp.MustCompile(`"(/assets/[^"]+)"`)

// firstLoad returns the uncompressed bytes of a page and its assets.
func (c *console) firstLoad(ctx context.Context, html string) (int, error) {
	var assets strings.Builder
	seen := map[string]bool{}
	for _, match := range assetPath.FindAllStringSubmatch(html, -1) {
		if path := match[1]; !seen[path] {
			seen[path] = true
			if err := c.get(ctx, path, "*/*", &assets); err != nil {
				return 0, err
			}
		}
	}
	return len(html) + assets.Len(), expect("pages with assets", min(len(seen), 1), 1)
}

var pagePaths = []string{
	"/", "/events", "/events?state=failed", "/events?state=pending", "/event?id=ROW", "/failures", "/keys",
	"/operations", "/destinations", "/relays", "/retention", "/doctor", "/audit",
}

func (b *bench) pages(ctx context.Context) error {
	small, large, err := b.histories(ctx)
	if err != nil {
		return err
	}
	consoles := map[*database]*console{}
	for _, d := range []*database{small, large} {
		if consoles[d], err = newConsole(d.service); err != nil {
			return err
		}
		defer consoles[d].Close()
	}
	var queries []query
	var largest string
	for _, path := range pagePaths {
		queries = append(queries, query{path, func(ctx context.Context, d *database) error {
			html, err := consoles[d].uncached(ctx, strings.ReplaceAll(path, "ROW", d.row(failedRow)))
			if len(html) > len(largest) {
				largest = html
			}
			return err
		}})
	}
	if err := b.compareSizes(ctx, queries); err != nil {
		return err
	}
	size, err := consoles[large].firstLoad(ctx, largest)
	if err == nil {
		b.check("first load of the largest page (KB)", float64(size)/1000, atMost(300))
	}
	return err
}

func (b *bench) consoles(ctx context.Context) error {
	history, err := b.history(ctx, b.events)
	if err != nil {
		return err
	}
	dsn := history.dsn
	proxy, err := newCountingProxy(ctx, dsn.Host)
	if err != nil {
		return err
	}
	defer proxy.Close() //nolint:errcheck // the measurements are complete
	dsn.Host = proxy.Addr().String()
	d, err := newDatabase(b.engine, dsn, b.events)
	if err != nil {
		return err
	}
	defer d.close()
	if err := d.connect(ctx); err != nil {
		return err
	}
	period := max(refresh, (12 * b.window).Round(refresh))
	one, oneErr := watch(ctx, d, proxy, 1, period)
	fifty, fiftyErr := watch(ctx, d, proxy, 50, period)
	if err := cmp.Or(oneErr, fiftyErr); err != nil {
		return err
	}
	b.compareOnce("round trips/s, 50 consoles vs. one", fifty, one, atMost(2))
	return nil
}

// watch keeps n overview pages open, and returns the database round trips per second.
// Their updates are evenly spaced, which is the worst case for the cache.
func watch(ctx context.Context, d *database, proxy *countingProxy, n int, period time.Duration) (rate float64, err error) {
	c, err := newConsole(d.service)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if _, err := c.uncached(ctx, "/"); err != nil { // prepares the statements
		return 0, err
	}
	browsers := func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		for range n {
			group.Go(func() error { return c.get(ctx, "/", "text/event-stream", io.Discard) })
			time.Sleep(refresh / time.Duration(n))
		}
		return group.Wait()
	}
	err = alongside(ctx, browsers, func(ctx context.Context) error {
		idle := proxy.roundTrips.Load()
		if err := waitFor(ctx, func() (bool, error) { return proxy.roundTrips.Load() > idle, nil }); err != nil {
			return err
		}
		time.Sleep(period)
		rate = float64(proxy.roundTrips.Load()-idle) / period.Seconds()
		return ctx.Err()
	})
	return rate, err
}
