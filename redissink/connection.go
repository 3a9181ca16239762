package redissink

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/secret"
)

// connector owns the Redis client. The library cannot change the password for sentinels,
// so the connector replaces a client that has failed if that password has changed.
type connector struct {
	cfg    Config
	tls    *tlsfiles.Loader
	failed atomic.Bool // a command failed since the last call of current
	// onlyReads is set by OpenReader, for which the durability of the server does not matter.
	onlyReads atomic.Bool

	mu               sync.Mutex
	client           redis.UniversalClient // nil before the first use
	sentinelPassword string
	closed           bool
}

func (c *connector) current(ctx context.Context) (redis.UniversalClient, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, redis.ErrClosed
	}
	if c.client != nil && !c.failed.Swap(false) {
		return c.client, nil
	}
	password, err := secret.Resolve(ctx, c.cfg.SentinelPasswordSource, c.cfg.SentinelPassword)
	if err != nil {
		return nil, err
	}
	if c.client != nil {
		if password == c.sentinelPassword {
			return c.client, nil
		}
		_ = c.client.Close() // its commands report their own errors
	}
	c.sentinelPassword = password
	c.client = redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs: c.cfg.Addresses, IsClusterMode: c.cfg.Cluster, MasterName: c.cfg.Master, DB: c.cfg.Database,
		SentinelUsername: c.cfg.SentinelUser, SentinelPassword: password,
		Dialer: c.dial, CredentialsProviderContext: c.login, OnConnect: c.setUp,
		MaxRetries: -1, DialerRetries: 1, // the relay retries
		ReadTimeout: c.cfg.Timeout, WriteTimeout: c.cfg.Timeout, ContextTimeoutEnabled: true,
	})
	return c.client, nil
}

func (c *connector) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.cfg.dial(ctx, network, address)
	if err == nil && c.tls != nil { // the library encrypts only connections that it dials itself
		limited, cancel := context.WithTimeout(ctx, ctxtime.Limit(dialTimeout))
		defer cancel()
		conn, err = c.tls.Handshake(limited, conn, address)
	}
	if err != nil {
		return nil, dialError{err}
	}
	return conn, nil
}

func (c *connector) login(ctx context.Context) (user, password string, err error) {
	password, err = secret.Resolve(ctx, c.cfg.PasswordSource, c.cfg.Password)
	return c.cfg.User, password, err
}

// setUp ignores a refusal of the name, because ACLs and managed services often forbid CLIENT.
func (c *connector) setUp(ctx context.Context, conn *redis.Conn) error {
	if err := conn.ClientSetName(ctx, c.cfg.Name).Err(); err != nil && !errors.As(err, new(redis.Error)) {
		return err
	}
	return c.checkDurability(ctx, conn)
}

func (c *connector) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.client == nil {
		return nil
	}
	return c.client.Close()
}
