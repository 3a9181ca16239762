package redissink

import (
	"context"
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
)

const acceptLoss = `to accept the loss, add "replicas: 0" under redis (in a URL, ?replicas=0; in package redissink, AcceptLoss)`

// lossError means that a server has reported a setting with which it loses acknowledged entries.
// It wraps nothing, because the client library unwraps the error of a new connection.
type lossError struct{ message, hint string }

func (e lossError) Error() string { return e.message }

var (
	errNoPersistence = lossError{cause.NoPersistence,
		`set "appendonly yes" on the server, or set replicas to the number of its replicas; ` + acceptLoss}
	errEviction = lossError{cause.Eviction,
		"set maxmemory-policy to noeviction or a volatile-* policy; " + acceptLoss}
)

// checkDurability refuses a connection to a server that would lose entries. Each new connection is checked,
// which covers a restart, a failover, every node of a cluster, and the correction of a refused server.
// A server that refuses INFO or omits its fields, as sentinels and some managed services do, is accepted.
func (c *connector) checkDurability(ctx context.Context, conn *redis.Conn) error {
	if c.cfg.AcceptLoss || c.onlyReads.Load() {
		return nil
	}
	text, err := conn.Info(ctx).Result()
	if err != nil && !errors.As(err, new(redis.Error)) {
		return err
	}
	info := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		info[name] = value
	}
	switch {
	case info["aof_enabled"] == "0" && c.cfg.Replicas == 0:
		return errNoPersistence
	case strings.HasPrefix(info["maxmemory_policy"], "allkeys-") && info["maxmemory"] != "0":
		return errEviction
	}
	return nil
}
