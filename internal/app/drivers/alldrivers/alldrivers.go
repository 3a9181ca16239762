// Package alldrivers gives a configuration every driver, as the command and the clients' child process need.
package alldrivers

import (
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/service/all"
)

// Link takes the results of a function that returns a configuration:
//
//	c, err := alldrivers.Link(config.Load(file))
func Link(c *config.Config, err error) (*config.Config, error) {
	if err != nil {
		return c, err
	}
	return c, driverkit.Link(c, all.Driver{})
}
