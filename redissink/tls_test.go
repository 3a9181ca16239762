package redissink

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestTLS(t *testing.T) {
	address := testdb.Redis(t)
	to := stream(t, connect(t, address))
	a := testtls.NewAuthority(t)
	secure := faults.NewTLSProxy(t, address, a.Server("redis.test")).Addr()
	for what, c := range a.Clients("redis.test") {
		cfg := Config{Addresses: []string{secure}, TLS: c.TLS}
		if !c.OK {
			cfg.Timeout = 2 * time.Second
		}
		r := publish(t, opened(t, cfg), messages(to, 1))[0]
		if c.OK && r.Status != sink.Delivered || !c.OK && (r.Status == sink.Delivered || r.Class != sink.ClassUnreachable) {
			t.Errorf("%s: %v %q %v", what, r.Status, r.Class, r.Err)
		}
	}
}
