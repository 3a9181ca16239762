// Package drivers opens what a configuration describes: stores, sinks, archives, schemas and
// ops.Service. The CLI and the daemon use it, and open no store or sink themselves.
//
// Each database has one file (postgres.go, mysql.go, sqlite.go), and each sink has a file
// sink_NAME.go. This file lists them all; nothing registers itself.
//
// To wire in a new sink:
//
//  1. Declare its block in internal/config/sink_NAME.go, and add a field to config.Destination.
//  2. Return its sinkDriver from sink_NAME.go in this package, and add a case to sinkDriverOf.
//     A sink that needs the SDK of a cloud belongs in internal/drivers/cloud instead.
package drivers

import (
	"io"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/config"
)

// sinkDriverOf is the list of sinks.
func sinkDriverOf(d config.Destination, stdout io.Writer, log *slog.Logger) sinkDriver {
	switch c := d.Sink().(type) {
	case *config.Kafka:
		return kafkaDriver(c, d, log)
	case *config.RabbitMQ:
		return rabbitMQDriver(c, d)
	case *config.NATS:
		return natsDriver(c, d, log)
	case *config.Redis:
		return redisDriver(c, d, log)
	case *config.HTTP:
		return httpDriver(c, d)
	case *config.LogSink:
		return logDriver(c, d, stdout)
	case *config.GoSink:
		return goDriver(c)
	}
	return cloudSinkDriver(d, log)
}

// databaseOf is the list of databases.
func databaseOf(s config.Source) database {
	switch {
	case s.MySQL != nil:
		return mysqlDatabase{s.MySQL, s.Pool}
	case s.SQLite != nil:
		return sqliteDatabase{s.SQLite}
	}
	return postgresDatabase{s.Postgres, s.Pool}
}
