package daemon

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/redissink"
)

// Check is the check that config validate, doctor, migrate up, run and a reload share.
// See config.Config.Check.
func Check(ctx context.Context, c *config.Config, p config.Purpose) ([]config.Warning, error) {
	return c.Check(config.Drivers{
		DSN:         CheckDSN,
		Archive:     checkArchiveSettings,
		Destination: func(d config.Destination) error { return checkSinkSettings(ctx, d) },
		Worker: func(w config.Worker) error {
			_, err := newTaskSink(w)
			return err
		},
	}, p)
}

// checkBeforeStart logs the warnings, unless the configuration is refused.
func checkBeforeStart(ctx context.Context, o Options) error {
	warnings, err := Check(ctx, o.Config, config.ToRun)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		o.Logger.Warn("check the configuration", "code", w.Code, "warning", w.Finding(), "hint", w.Fix)
	}
	return nil
}

// configFindings returns the errors of the file, and the warnings that concern a source.
func configFindings(ctx context.Context, c *config.Config, source string) (findings []ops.Finding) {
	warnings, err := Check(ctx, c, config.ToValidate)
	if err != nil {
		findings = append(findings, ConfigFinding(err))
	}
	for _, w := range warnings {
		if w.Source == source || w.Source == "" {
			findings = append(findings, ops.Finding{Code: w.Code, Message: w.Finding(), Fix: w.Fix})
		}
	}
	return findings
}

func checkArchiveSettings(src config.Source) error {
	if src.Retention.Archive.Table { // it has no settings
		return nil
	}
	_, err := OpenArchive(src, src.Retention.Archive, nil)
	return err
}

// checkSinkSettings runs the constructors of a destination's sinks, as far as they have no effects.
func checkSinkSettings(ctx context.Context, d config.Destination) error {
	if d.DeadLetter != nil {
		dead := deadLetters(d)
		dead.DeadLetter = nil
		if err := checkSinkSettings(ctx, dead); err != nil {
			return err
		}
	}
	log := slog.New(slog.DiscardHandler)
	switch {
	case d.Log != nil: // it would create the file
		return nil
	case d.NATS != nil: // it would connect
		return natsConfig(*d.NATS, d, log).Validate()
	case d.Redis != nil: // newRedis would replace the library's logger
		_, err := redissink.New(redisConfig(*d.Redis, d))
		return err
	}
	s, err := newSink(d, nil, log)
	if err != nil {
		return err
	}
	_ = s.Close(ctx) // it has no connections
	return nil
}
