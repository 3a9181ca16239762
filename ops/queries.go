package ops

import "github.com/outrider-dev/outrider/internal/opsdb"

// Queries finds events and explains their state.
type Queries struct {
	cfg ServiceConfig
	db  *opsdb.DB
}
