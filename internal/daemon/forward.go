package daemon

import "github.com/outrider-dev/outrider/internal/drivers"

// These types forward to package drivers until all commands import it.
type (
	CleanupJob = drivers.CleanupJob
	Rights     = drivers.Privileges
	Service    = drivers.Service
)

// These values forward to package drivers until all commands import it.
var (
	CaptureAdmin, CaptureSpec, ConfigFinding = drivers.CaptureAdmin, drivers.CaptureSpec, drivers.ConfigFinding
	Explain, ExplainRights                   = drivers.Explain, drivers.ExplainPrivileges
	NewService, OpenService, OpenInspector   = drivers.NewService, drivers.OpenService, drivers.OpenInspector
	WithDoctor, WithRetention                = drivers.WithDoctor, drivers.WithRetention
	ToAct, ToLook, ToOperate                 = drivers.ToAct, drivers.ToInspect, drivers.ToOperate
	ToPause, ToReadAudit, ToRetire           = drivers.ToPause, drivers.ToReadAudit, drivers.ToRetire
)
