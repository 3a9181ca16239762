// Package drivers opens what a configuration describes: stores, sinks, archives, schemas and
// ops.Service. The CLI and the daemon use it, and open no store or sink themselves.
//
// This file lists the databases and the sinks that every program has. Each has a file in this
// package. The other drivers are packages under service/, which this package reaches through
// package driverkit; a configuration that needs one must have passed driverkit.Link.
package drivers

import (
	"io"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// sinkDriverOf lists the built-in sinks, and finds the others among the linked drivers.
func sinkDriverOf(d config.Destination, stdout io.Writer, log *slog.Logger) driverkit.Sink {
	switch c := d.Sink().(type) {
	case *config.Kafka:
		return kafkaDriver(c, d, log)
	case *config.HTTP:
		return httpDriver(c, d)
	case *config.LogSink:
		return logDriver(c, d, stdout)
	case *config.Listener:
		return listenerDriver(c)
	case *config.GoSink:
		return goDriver(c)
	}
	return driverkit.Of(d.Drivers).Sinks[d.SinkKey()](d, log)
}

// databaseOf is the list of databases.
func databaseOf(s config.Source) database {
	switch {
	case s.MySQL != nil:
		return mysqlOf(s)
	case s.SQLite != nil:
		return sqliteDatabase{s.SQLite, driverkit.Of(s.Drivers)}
	}
	return postgresOf(s)
}
