package config

import "cmp"

// MaxAttemptsOf returns the highest max_attempts of a source's workers or destinations, or 0 if none has a limit.
func (c *Config) MaxAttemptsOf(s Source) (highest int) {
	if s.IsTasks() {
		for _, w := range c.WorkersOf(s.Name) {
			if len(w.Types) == 0 {
				highest = max(highest, w.MaxAttempts)
			}
			for _, t := range w.Types {
				highest = max(highest, cmp.Or(t.MaxAttempts, w.MaxAttempts))
			}
		}
		return highest
	}
	for _, d := range c.DestinationsOf(s.Name) {
		highest = max(highest, d.Retry.MaxAttempts)
		for _, rule := range d.Retries {
			highest = max(highest, rule.Retry.MaxAttempts)
		}
	}
	return highest
}
