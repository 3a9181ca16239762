// Package all adds every optional driver to package service, which can then run any configuration
// that outrider run can. Packages metrics and pubsub name the routes that their libraries register
// on http.DefaultServeMux.
//
//	service.Config{Drivers: []service.Driver{all.Driver{}}, ...}
package all

import (
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/service/cloud"
	"github.com/outrider-dev/outrider/service/metrics"
	"github.com/outrider-dev/outrider/service/nats"
	"github.com/outrider-dev/outrider/service/otlp"
	"github.com/outrider-dev/outrider/service/parquet"
	"github.com/outrider-dev/outrider/service/rabbitmq"
	"github.com/outrider-dev/outrider/service/redis"
	"github.com/outrider-dev/outrider/service/s3"
	"github.com/outrider-dev/outrider/service/schemas"
	"github.com/outrider-dev/outrider/service/sqlite"
)

// Driver is the service.Driver for all optional features.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	cloud.Driver{}.AddTo(s)
	metrics.Driver{}.AddTo(s)
	nats.Driver{}.AddTo(s)
	otlp.Driver{}.AddTo(s)
	parquet.Driver{}.AddTo(s)
	rabbitmq.Driver{}.AddTo(s)
	redis.Driver{}.AddTo(s)
	s3.Driver{}.AddTo(s)
	schemas.Driver{}.AddTo(s)
	sqlite.Driver{}.AddTo(s)
}
