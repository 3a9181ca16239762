//go:build linux

package failover

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"

	"github.com/outrider-dev/outrider/ops"
)

// Each node has a relay and an operator. No conflict between them may fail a command.
func (g *galera) testOperations() {
	t := g.t
	nodes, receiver := g.database("operations"), newReceiver(t, []string{"first"})
	var repaired atomic.Bool
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if repaired.Load() {
			receiver.ServeHTTP(w, request)
		} else {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(endpoint.Close)
	clusterProcess{"operations", nodes[0].address, endpoint.URL}.cli(t).run("migrate", "up", "--set", "stream,ops")
	var relays []*relay
	for _, node := range nodes {
		relays = append(relays, clusterProcess{"operations", node.address, endpoint.URL + "/first"}.start(t))
	}
	awaitCount := func(query string, want int) {
		t.Helper()
		await(t, func() error {
			if got := nodes[0].admin.Text(query); got != fmt.Sprint(want) {
				return fmt.Errorf("%s: %s, want %d", query, got, want)
			}
			return nil
		})
	}

	var events []event
	for n := 1; n <= 200; n++ {
		events = append(events, event{n, n})
		nodes[0].admin.Run(source{mariaDB, rowLayout}.insert(event{n, n}))
	}
	awaitCount("select count(*) from outbox_events where state = 'FAILED'", len(events))
	repaired.Store(true)
	var preview ops.Preview
	check(t, relays[1].query(&preview, "redrive", "--all", "--dry-run"))
	relays[2].run("redrive", "--token", preview.Token, "--reason", "test")
	await(t, func() error { return receiver.checkComplete(events) })
	check(t, receiver.checkIdentity(events))
	awaitCount("select count(*) from outbox_events", 0) // cleanup

	var operators sync.WaitGroup
	for _, r := range relays {
		operators.Go(func() {
			for range 10 {
				for _, args := range [][]string{{"pause", "first"}, {"resume", "first"}, {"cleanup", "pause"}, {"cleanup", "resume"}} {
					if err := r.query(nil, append(args, "--reason", "test")...); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	operators.Wait()
	relays[0].run("audit", "verify")
}
