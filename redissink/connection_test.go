package redissink

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestSmallestACL(t *testing.T) {
	for name, args := range map[string][]string{"CLIENT forbidden": nil, "CLIENT removed": {"--rename-command", "CLIENT", ""}} {
		t.Run(name, func(t *testing.T) {
			_, c := start(t, testdb.AssignedPort(t), append(args, "--user", "relay", "on", ">pw", "~orders", "+xadd", "+ping")...)
			cfg := Config{Addresses: []string{c.Options().Addr}, User: "relay", Password: "pw"}
			s := opened(t, cfg)
			if err := s.Check(t.Context()); err != nil {
				t.Error(err)
			}
			want(t, "permitted stream", publish(t, s, messages("orders", 1))[0], sink.Delivered, sink.ClassNone)
			want(t, "other stream", publish(t, s, messages("other", 1))[0], sink.Retry, sink.ClassAuth)
			cfg.Database = 1
			want(t, "SELECT forbidden", publish(t, opened(t, cfg), messages("orders", 1))[0], sink.NotSent, sink.ClassAuth)
			cfg = Config{Addresses: cfg.Addresses, Database: 99}
			want(t, "no such database", publish(t, opened(t, cfg), messages("orders", 1))[0], sink.NotSent, sink.ClassUnreachable)
		})
	}
}

func TestRotation(t *testing.T) {
	_, c := start(t, testdb.AssignedPort(t), "--appendonly", "yes", "--user", "relay", "on", ">new", "~*", "+@all")
	a := testtls.NewAuthority(t)
	files, renew := a.Outdated()
	var password faults.Secret
	s := opened(t, Config{Addresses: []string{faults.NewTLSProxy(t, c.Options().Addr, a.Server("redis.test")).Addr()},
		TLS: files, User: "relay", PasswordSource: &password})
	want(t, "old certificates", publish(t, s, messages("a", 1))[0], sink.NotSent, sink.ClassUnreachable)
	renew()
	want(t, "no password", publish(t, s, messages("a", 1))[0], sink.NotSent, sink.ClassAuth)
	password.Set("old")
	want(t, "old password", publish(t, s, messages("a", 1))[0], sink.NotSent, sink.ClassAuth)
	password.Set("new")
	want(t, "new password", publish(t, s, messages("a", 1))[0], sink.Delivered, sink.ClassNone)
	if clients := c.ClientList(t.Context()).Val(); !strings.Contains(clients, "name=outrider") {
		t.Errorf("the connection has no name:\n%s", clients)
	}
}

func TestSentinelPasswordRotation(t *testing.T) {
	port, conf := testdb.AssignedPort(t), filepath.Join(t.TempDir(), "sentinel.conf")
	start(t, port, "--appendonly", "yes")
	if err := os.WriteFile(conf, fmt.Appendf(nil, "sentinel monitor shop 127.0.0.1 %d 1\nuser relay on >new &* +@all\n", port), 0o600); err != nil {
		t.Fatal(err)
	}
	_, sentinel := start(t, testdb.AssignedPort(t), conf, "--sentinel")
	var password faults.Secret
	s := opened(t, Config{Addresses: []string{sentinel.Options().Addr}, Master: "shop", SentinelUser: "relay", SentinelPasswordSource: &password})
	password.Set("old")
	want(t, "old password", publish(t, s, messages("a", 1))[0], sink.NotSent, sink.ClassAuth)
	password.Set("new")
	want(t, "new password", publish(t, s, messages("a", 1))[0], sink.Delivered, sink.ClassNone)
}
