package config

import (
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

// RabbitMQ configures delivery over AMQP. Exchanges, queues and bindings must already exist.
type RabbitMQ struct {
	// List of the nodes of one cluster, each as `amqp://host:5672/vhost`. Use `amqps://` for TLS.
	URLs []string `yaml:"urls" needed:"true"`

	// Connection name reported to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// User name. Requires `password`.
	User string `yaml:"user" means:"guest"`

	// Password. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Password Secret `yaml:"password" means:"guest"`

	// TLS settings for `amqps://` URLs.
	TLS *TLS `yaml:"tls" means:"system CAs"`

	// Maximum time to wait for a publisher confirm. If a node confirms nothing for that long and
	// reports no alarm, the relay tries the next of its `urls`.
	ConfirmTimeout time.Duration `yaml:"confirm_timeout" default:"10s" min:"10ms" max:"1h"`

	// Maximum number of unacknowledged messages per batch, with at most one per key.
	MaxInFlight int `yaml:"max_in_flight" default:"1000" min:"1" max:"100000"`
}

func (c *RabbitMQ) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"amqp"}, urlForm: "amqp://host:5672/exchange/routing-key",
		starter: `rabbitmq:
      urls: {{list .URLs}}{{template "login" .}}`,
		tls: &c.TLS, password: c.Password, timeoutKey: "confirm_timeout", timeout: c.ConfirmTimeout, targetProblem: rabbitMQTargetProblem,
		limits: inFlightLimit(c.MaxInFlight, 1),
	}
}

func (c *RabbitMQ) check(k *checker, path string, _ *Destination) {
	if !k.sound(path) {
		return
	}
	k.urls(path+".urls", c.URLs, "amqp", "amqps", "amqp://host:5672/vhost", "user and password")
	k.login(path, c.User, c.Password)
	k.tls(path+".tls", c.TLS)
	for i, u := range c.URLs {
		if c.TLS != nil && strings.HasPrefix(u, "amqp:") {
			k.bad(fmt.Sprintf("%s.urls[%d]", path, i), "uses unencrypted amqp:// although tls is set; use amqps://")
		}
	}
}

func (c *RabbitMQ) applyURL(u sinkURL) (err error) {
	c.URLs, c.User, c.Password, err = u.servers("amqp://")
	return err
}

func (c *RabbitMQ) address(target string) string { return joinRedacted(c.URLs) + target }

func rabbitMQTargetProblem(t route.Template) string {
	if strings.Trim(literals(t), "/") == "" {
		return "expected EXCHANGE/ROUTING_KEY or /QUEUE"
	}
	return ""
}
