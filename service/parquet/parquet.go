// Package parquet adds Parquet archives to package service. A service needs it to write them, and to
// replay those that were written under an earlier configuration.
//
//	service.Config{Drivers: []service.Driver{parquet.Driver{}}, ...}
package parquet

import (
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// Driver is the service.Driver for archives in Parquet format.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Parquet = parquetfile.Codec{}
}
