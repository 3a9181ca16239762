package ops

import "github.com/outrider-dev/outrider/internal/opsdb"

// AuditLog records and lists the changes that operators make.
type AuditLog struct {
	cfg ServiceConfig
	db  *opsdb.DB
}
