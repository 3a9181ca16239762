package config

import "fmt"

// TLSBlock is a set of certificate files and the key that configures it.
type TLSBlock struct {
	*TLS
	// Path is the key, such as destinations[0].kafka.tls.
	Path string
	// Owner names the user of the files independently of the order of the file, such as destination/orders.
	Owner string
}

// TLSBlocks returns all tls blocks of the configuration.
func (c *Config) TLSBlocks() (blocks []TLSBlock) {
	add := func(t *TLS, owner, path string, args ...any) {
		if t != nil {
			blocks = append(blocks, TLSBlock{t, fmt.Sprintf(path, args...), owner})
		}
	}
	if a := c.Admin; a != nil && a.TLS != nil {
		add(&TLS{CertFile: a.TLS.CertFile, KeyFile: a.TLS.KeyFile}, "admin", "admin.tls")
	}
	if c.Tracing != nil {
		add(c.Tracing.TLS, "tracing", "tracing.tls")
	}
	for i, s := range c.fileSources() {
		if s.MySQL != nil {
			add(s.MySQL.TLS, "source/"+s.Name, "sources[%d].mysql.tls", i)
		}
		if s.Schemas != nil && s.Schemas.Registry != nil {
			add(s.Schemas.Registry.TLS, "registry/"+s.Name, "sources[%d].schemas.registry.tls", i)
		}
	}
	for i, d := range c.Destinations {
		if t := d.Sink().traits().tls; t != nil {
			add(*t, "destination/"+d.Name, "destinations[%d].%s.tls", i, d.SinkKey())
		}
		add(d.Kafka.oauthTLS(), "oauth/"+d.Name, "destinations[%d].kafka.sasl.oauth.tls", i)
	}
	for i, w := range c.Workers {
		add(w.HTTP.TLS, "worker/"+w.Name, "workers[%d].http.tls", i)
	}
	return blocks
}
