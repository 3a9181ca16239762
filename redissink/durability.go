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

// enablePersistence has its steps in the order that keeps the data. A server that starts with appendonly yes
// ignores its snapshot, so the append-only file must be complete before the next restart.
const enablePersistence = `run "CONFIG SET appendonly yes" on each running server, wait until "INFO persistence" shows ` +
	`aof_rewrite_in_progress:0, aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok, and only then add the setting ` +
	`to its file or arguments, because a restart with that setting alone erases the data; `

const relyOnFailover = `with automatic failover, you can set replicas instead, but events are still lost ` +
	`if the primary restarts before the failover, or if all servers stop; `

var errEviction = lossError{cause.Eviction, "set maxmemory-policy to noeviction or a volatile-* policy; " + acceptLoss}

// noPersistence offers no replicas to a cluster, which does not support that setting.
func noPersistence(cluster bool) lossError {
	if cluster {
		return lossError{cause.NoPersistence, enablePersistence + acceptLoss}
	}
	return lossError{cause.NoPersistence, enablePersistence + relyOnFailover + acceptLoss}
}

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
		return noPersistence(c.cfg.Cluster)
	case strings.HasPrefix(info["maxmemory_policy"], "allkeys-") && info["maxmemory"] != "0":
		return errEviction
	}
	return nil
}
