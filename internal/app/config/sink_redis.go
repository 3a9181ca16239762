package config

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// Redis configures delivery to a single server, a Redis Cluster, or a master managed by
// Sentinel.
type Redis struct {
	// List of `host:port` addresses: the server, some cluster nodes, or the sentinels.
	Addresses []string `yaml:"addresses" needed:"true" items:"host:port"`

	// Connects to a Redis Cluster. Several addresses without `master` imply this.
	Cluster bool `yaml:"cluster" default:"false"`

	// Sentinel master name. Setting it enables Sentinel.
	Master string `yaml:"master" means:"none"`

	// Database number. Must be 0 with Redis Cluster.
	Database int `yaml:"database" default:"0" min:"0" max:"1000000"`

	// Connection name reported to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// ACL user name. Requires `password`.
	User string `yaml:"user" means:"the server's default user"`

	// Password. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Password Secret `yaml:"password" means:"none"`

	// User name for the sentinels. Requires `sentinel_password`.
	SentinelUser string `yaml:"sentinel_user" means:"the sentinels' default user"`

	// Password for the sentinels. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	SentinelPassword Secret `yaml:"sentinel_password" means:"none"`

	// Enables TLS and verifies the server's certificate and host name. `tls: {}` uses the system's
	// CA certificates.
	TLS *TLS `yaml:"tls" means:"no encryption"`

	// Approximate maximum number of entries per stream. Older entries are deleted even if they
	// have not been read.
	MaxLen int `yaml:"max_len" default:"0" special:"0: streams are not trimmed" min:"0"`

	// Number of replicas that must acknowledge a message before it counts as delivered. Not
	// supported with Redis Cluster. An explicit `0` accepts a server that [can lose events](../destinations/redis.md#durability).
	Replicas int `yaml:"replicas" means:"none, but the server must have an append-only file" min:"0" max:"100"`

	// HasReplicas reports that the file or the URL sets Replicas.
	HasReplicas bool `json:"-"`

	// Maximum time to wait for a response.
	Timeout time.Duration `yaml:"timeout" default:"5s" min:"10ms" max:"1h"`

	// Maximum number of messages per pipeline, with at most one per key.
	MaxInFlight int `yaml:"max_in_flight" default:"1000" min:"1" max:"100000"`
}

func (c *Redis) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"redis"}, urlForm: "redis://host:6379/stream", hasQuery: true,
		starter: `redis:
      addresses: {{list .Addresses}}{{template "login" .}}
{{- if .HasReplicas}}
      replicas: {{.Replicas}}
{{- end}}`,
		tls: &c.TLS, password: c.Password, timeoutKey: "timeout", timeout: c.Timeout, advise: c.advise,
		limits: inFlightLimit(c.MaxInFlight, 1),
	}
}

func (c *Redis) check(k *checker, path string, _ *Destination) {
	if !k.sound(path) {
		return
	}
	if _, given := k.at[path+".replicas"]; given {
		c.HasReplicas = true
	}
	k.addresses(path+".addresses", c.Addresses, "use the keys user and password")
	cluster := c.Cluster || len(c.Addresses) > 1 && c.Master == ""
	switch {
	case c.User != "" && c.Password.IsZero():
		k.bad(path+".user", "requires password")
	case c.SentinelUser != "" && c.SentinelPassword.IsZero():
		k.bad(path+".sentinel_user", "requires sentinel_password")
	case c.Cluster && c.Master != "":
		k.bad(path+".cluster", "cannot be combined with master; use either Redis Cluster or Sentinel")
	case cluster && c.Database != 0:
		k.bad(path+".database", "is %d; Redis Cluster supports only database 0", c.Database)
	case cluster && c.Replicas != 0:
		k.bad(path+".replicas", "is %d; waiting for replicas is not supported with Redis Cluster, so remove this key", c.Replicas)
	}
	k.tls(path+".tls", c.TLS)
}

func (c *Redis) advise(a *advisor, path string, _ Destination) {
	if c.MaxLen > 0 {
		a.warn(CodeConflict, path+".redis.max_len", "makes Redis delete old stream entries even if they have not been read",
			"remove it, or keep it well above the consumers' largest backlog")
	}
}

func (c *Redis) applyURL(u sinkURL) (err error) {
	if u.query != "" {
		n, err := strconv.ParseUint(strings.TrimPrefix(u.query, "replicas="), 10, 6)
		if err != nil || !strings.HasPrefix(u.query, "replicas=") {
			return outrider.WithHint(errors.New("the destination URL has an unknown or invalid option"), "its only option is replicas, as in redis://host:6379/stream?replicas=1")
		}
		c.Replicas, c.HasReplicas = int(n), true
	}
	c.Addresses, c.User, c.Password, err = u.servers("")
	return err
}

func (c *Redis) address(target string) string {
	return "redis://" + strings.Join(c.Addresses, ",") + target
}
