package service

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// Driver is an optional part of a Service. PostgreSQL, MySQL, Kafka, HTTP, the log, functions, and
// JSON archives in a directory or a table need none. Everything else is the type Driver of one of these
// packages under service/, so that a program links only the libraries that it uses:
//
//	sqlite                   SQLite sources
//	rabbitmq, nats, redis    Those destinations
//	sqs, sns, pubsub         Those destinations
//	aws                      AWS roles and profiles, and IAM authentication for RDS
//	s3, parquet              Archives in a bucket; archives in Parquet format
//	schemas                  Validation and encoding of payloads
//	metrics                  Prometheus metrics, for HealthHandler and the setting listen
//	otlp                     The setting tracing
//	cloud                    The drivers aws, sqs, sns and pubsub
//	all                      Every driver
//
// Applications cannot implement Driver. For a sink of your own, set Destination.Sink.
type Driver interface {
	AddTo(*driverkit.Set)
}

// link gives the configuration its drivers, or names those that are missing.
func (c Config) link(ctx context.Context, cfg *config.Config) error {
	var named []driverkit.Driver
	for _, d := range c.Drivers {
		if d == nil {
			return errors.New("service: Config.Drivers has a nil element")
		}
		named = append(named, d)
	}
	err := driverkit.Link(cfg, named...)
	if err == nil {
		err = drivers.CheckStoredFormats(ctx, cfg)
	}
	if err != nil {
		return fmt.Errorf("service: %w", err)
	}
	return nil
}
