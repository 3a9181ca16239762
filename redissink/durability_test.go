package redissink

import (
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

// follow runs the commands that a hint quotes, and waits for the fields of INFO that it names.
func follow(t *testing.T, c *redis.Client, hint string) {
	t.Helper()
	for _, quoted := range regexp.MustCompile(`run "([^"]+)"`).FindAllStringSubmatch(hint, -1) {
		var command []any
		for word := range strings.FieldsSeq(quoted[1]) {
			command = append(command, word)
		}
		if err := c.Do(t.Context(), command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	fields := regexp.MustCompile(`aof_\w+:\w+`).FindAllString(hint, -1)
	testkit.Until(t, "INFO has the fields of the hint", func() bool {
		info := c.Info(t.Context(), "persistence").Val()
		return !slices.ContainsFunc(fields, func(field string) bool { return !strings.Contains(info, field) })
	})
}

func TestAdviceForPersistenceKeepsTheData(t *testing.T) {
	dir := t.TempDir()
	server, c := startIn(t, dir, testdb.AssignedPort(t))
	if err := c.Set(t.Context(), "session", "kept", 0).Err(); err != nil {
		t.Fatal(err)
	}
	for _, r := range publish(t, opened(t, Config{Addresses: []string{c.Options().Addr}, AcceptLoss: true}), messages("orders", 20)) {
		want(t, "an earlier message", r, sink.Delivered, sink.ClassNone)
	}

	follow(t, c, outrider.Hint(opened(t, Config{Addresses: []string{c.Options().Addr}}).Check(t.Context())))
	if err := server.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := server.Wait(); err != nil {
		t.Fatal(err)
	}
	_, c = startIn(t, dir, testdb.AssignedPort(t), "--appendonly", "yes")

	for _, r := range publish(t, opened(t, Config{Addresses: []string{c.Options().Addr}}), messages("orders", 5)) {
		want(t, "a later message", r, sink.Delivered, sink.ClassNone)
	}
	if n := c.XLen(t.Context(), "orders").Val(); n != 25 {
		t.Errorf("the stream has %d entries, want 25", n)
	}
	if value := c.Get(t.Context(), "session").Val(); value != "kept" {
		t.Errorf("the application's key has the value %q", value)
	}
}

func TestAdviceForReplicasNamesItsConditionAndItsLoss(t *testing.T) {
	_, c := start(t, testdb.AssignedPort(t))
	hint := outrider.Hint(opened(t, Config{Addresses: []string{c.Options().Addr}}).Check(t.Context()))
	if !regexp.MustCompile(`automatic failover.*set replicas.*still lost`).MatchString(hint) {
		t.Errorf("the hint is %q", hint)
	}
}
