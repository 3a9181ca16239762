package drivers

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
)

// copyConnections are the resident connections for the session settings of an adopted table's copies:
// those of their relay, and of their operations.
const copyConnections = 2

// SharePools returns a copy of c in which everything that is opened for a source borrows from one
// pool, including the source's copies. It does not connect.
func SharePools(c *config.Config) *config.Config {
	shared := *c
	shared.Sources = slices.Clone(c.Sources)
	pools := map[string]*connpool.Pool{}
	for i := range shared.Sources {
		s := &shared.Sources[i]
		if s.Copies != nil { // it follows its origin
			s.Copies = new(*s.Copies)
			s.Pool = pools[s.Copies.Origin.Name]
			s.Copies.Origin.Pool = s.Pool
			continue
		}
		resident := connpool.DefaultResident
		if _, ok := c.CopiesOf(*s); ok {
			resident += copyConnections
		}
		s.Pool, _ = databaseOf(*s).newPool(resident) // opening the source reports an invalid DSN
		pools[s.Name] = s.Pool
	}
	return &shared
}

// withPool returns the context in which to open a store of s. The store of a command has a pool of its
// own, all of which it can use.
func withPool(ctx context.Context, s config.Source, class connpool.Class) context.Context {
	if s.Pool == nil {
		return ctx
	}
	return connpool.As(connpool.With(ctx, s.Pool), class)
}

// deliveryClass returns the class of a table's relay or workers. Without a relay, workers can use the whole pool.
func deliveryClass(s config.Source) connpool.Class {
	if s.Secondary() {
		return connpool.Tasks
	}
	return connpool.Delivery
}
