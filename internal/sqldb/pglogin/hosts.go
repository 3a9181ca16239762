package pglogin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// headStart is the time for which one host of a DSN is tried before the next is tried as well.
const headStart = 300 * time.Millisecond

// chooseHost moves a working host to the front of c. The driver tries hosts one at a time, so every
// new connection would otherwise spend its connect timeout on a host that hangs. The choice costs one
// more login.
func (l *Login) chooseHost(ctx context.Context, c *pgconn.Config) error {
	if len(addresses(c)) == 1 {
		return nil
	}
	if last := l.host.Load(); last != nil {
		moveToFront(c, *last)
	}
	address, err := firstToAccept(ctx, c)
	if err == nil {
		l.host.Store(&address)
		moveToFront(c, address)
	}
	return err
}

// firstToAccept logs in to the hosts of c concurrently, and returns the first that satisfies target_session_attrs.
func firstToAccept(ctx context.Context, c *pgconn.Config) (string, error) {
	type result struct {
		address string
		err     error
	}
	var logins sync.WaitGroup
	defer logins.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hosts := addresses(c)
	results, next := make(chan result, len(hosts)), time.NewTimer(0)
	var failures []error
	for started := 0; len(failures) < len(hosts); {
		select {
		case r := <-results:
			if r.err == nil {
				return r.address, nil
			}
			failures = append(failures, r.err)
		case <-next.C:
		}
		if started < len(hosts) {
			address := hosts[started]
			logins.Go(func() { results <- result{address, tryHost(ctx, c.Copy(), address)} })
			started++
			next.Reset(headStart)
		}
	}
	return "", errors.Join(failures...)
}

func tryHost(ctx context.Context, c *pgconn.Config, address string) error {
	chosen, _ := splitHosts(c, address)
	setHosts(c, chosen)
	c.AfterConnect = nil
	conn, err := pgconn.ConnectConfig(ctx, c)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}

func moveToFront(c *pgconn.Config, address string) {
	chosen, others := splitHosts(c, address)
	setHosts(c, slices.Concat(chosen, others))
}

// splitHosts separates the entries of one address, of which sslmode=prefer makes two, from the others.
func splitHosts(c *pgconn.Config, address string) (chosen, others []*pgconn.FallbackConfig) {
	for _, h := range append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		if fmt.Sprint(h.Host, ":", h.Port) == address {
			chosen = append(chosen, h)
		} else {
			others = append(others, h)
		}
	}
	return chosen, others
}

func setHosts(c *pgconn.Config, hosts []*pgconn.FallbackConfig) {
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = hosts[0].Host, hosts[0].Port, hosts[0].TLSConfig, hosts[1:]
}
