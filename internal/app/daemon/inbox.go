package daemon

import (
	"context"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// addInboxes adds the cleanup of the sources that have only an inbox. They are not among d.sources,
// because they have no relay. A failure prevents the start only if there is no other source.
func (d *Daemon) addInboxes(ctx context.Context, c *config.Config, registry driverkit.Registry) error {
	for _, conf := range config.InboxSources(c.Sources) {
		s := &source{conf: conf, log: d.log.With("source", conf.Name)}
		if len(c.Sources) == 1 {
			if err := drivers.CheckInbox(ctx, conf); err != nil {
				return s.failed(err)
			}
		}
		if err := d.addRetention(s, c, registry); err != nil {
			return err
		}
		s.log.Info("the source has no destination or worker, so only its inbox is cleaned")
	}
	return nil
}
