// Package schemas adds the validation and encoding of payloads to package service. It is needed for a
// source's schemas block, in JSON Schema, Avro and Protobuf alike.
//
//	service.Config{Drivers: []service.Driver{schemas.Driver{}}, ...}
package schemas

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/schema"
)

// Driver is the service.Driver for payload schemas.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Schemas = open
}

// source implements driverkit.Schemas.
type source struct {
	dir      *schema.Dir      // optional
	registry *schema.Registry // optional
	catalog  *schema.Catalog
}

func open(c *config.Schemas) (_ driverkit.Schemas, err error) {
	s := &source{}
	if c.Registry != nil {
		if s.registry, err = newRegistry(c.Registry, c.IgnoreFormats); err != nil {
			return nil, fmt.Errorf("schemas.registry: %w", err)
		}
	}
	var origin schema.Source = s.registry
	if c.Dir != "" {
		if _, err := os.ReadDir(string(c.Dir)); err != nil {
			return nil, outrider.WithHint(fmt.Errorf("schemas.dir: %w", err), "create the directory on this host, or correct the path")
		}
		s.dir = &schema.Dir{FS: os.DirFS(string(c.Dir)), RemoteReferences: c.RemoteReferences, IgnoreFormats: c.IgnoreFormats}
		origin = s.dir
	}
	s.catalog = schema.NewCatalog(origin, schema.Options{DefaultVersion: c.DefaultVersion, RequireVersion: c.RequireVersion})
	return s, nil
}

func newRegistry(c *config.SchemaRegistry, ignoreFormats bool) (*schema.Registry, error) {
	transport, err := driverkit.NewRotatingTransport(c.TLS, c.Headers)
	if err != nil {
		return nil, err
	}
	transport.Base.DisableKeepAlives = true // a Registry is never closed
	return schema.NewRegistry(schema.RegistryConfig{URL: c.URL, Timeout: c.Timeout, Subject: c.Subject, Transport: transport, IgnoreFormats: ignoreFormats,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(), Token: c.Token.Reveal(), TokenSource: c.Token.Source()})
}

func (s *source) Delivery(d *config.Destination) driverkit.Delivery {
	delivery := schema.Delivery{Catalog: s.catalog}
	if d.WireFormat != nil {
		delivery.Encoder = schema.NewEncoder(s.registry, schema.EncoderConfig(*d.WireFormat))
	}
	return delivery
}

func (*source) Unavailable(err error) (unavailable, loading bool) {
	return errors.As(err, new(*schema.UnavailableError)), errors.Is(err, schema.ErrLoading)
}

func (s *source) CheckDir(ctx context.Context) (err error) {
	if s.dir != nil {
		_, err = s.dir.LoadAll(ctx)
	}
	return err
}

func (s *source) CheckRegistry(ctx context.Context) error {
	if s.registry == nil {
		return nil
	}
	return s.registry.Check(ctx)
}
