package daemon

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// maskedLog has whole delivery errors at the debug level, unless there are masking rules. A log
// record does not have the event, so the masked values cannot be removed individually.
func maskedLog(c *config.Config, log *slog.Logger) *slog.Logger {
	if c.Admin == nil || len(c.Admin.Mask.Fields)+len(c.Admin.Mask.Headers) == 0 {
		return errtext.WithDetails(log)
	}
	return errtext.WithoutDetails(log)
}
