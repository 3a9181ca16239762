package config

import "time"

// ParseDuration reads a duration as the configuration file does, for flags.
func ParseDuration(text string) (time.Duration, error) { return parseDuration(text) }
