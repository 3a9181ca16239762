package natssink

import (
	"fmt"

	"github.com/nats-io/nats.go"
)

// Validate returns the error that New would return for c. It reads the certificate and
// credential files, but does not connect.
func (c Config) Validate() error {
	c = c.withDefaults()
	if err := c.validate(); err != nil {
		return err
	}
	options, err := c.options()
	if err != nil {
		return err
	}
	var applied nats.Options
	for _, apply := range append(options, (&Sink{cfg: c}).login) {
		if err := apply(&applied); err != nil {
			return fmt.Errorf("natssink: %w", err)
		}
	}
	return nil
}
