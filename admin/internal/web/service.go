package web

import "github.com/outrider-dev/outrider/ops"

// Service is an ops.Service as the caller in the context may see it. It overrides
// the methods that return or accept payloads, so handlers need not mask anything.
type Service struct {
	*ops.Service
	site *Site
}
