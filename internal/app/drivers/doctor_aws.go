package drivers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
)

// awsBlocks omits those that the report on another table of the same source has.
func (s sourceChecks) awsBlocks() []config.AWSBlock {
	if s.source.Secondary() {
		return nil
	}
	return slices.DeleteFunc(s.config.AWSBlocks(s.source), func(b config.AWSBlock) bool { return b.Destination == "" && s.source.Copies != nil })
}

// awsCredentials has one finding for each aws block.
func (s sourceChecks) awsCredentials(ctx context.Context) ([]ops.Finding, error) {
	blocks := s.awsBlocks()
	findings := make([]ops.Finding, len(blocks))
	var wg sync.WaitGroup
	for i, b := range blocks {
		wg.Go(func() {
			source := driverkit.Of(s.source.Drivers).AWSKeys(b.AWSLogin, "") // the check of the configuration has supplied the region
			f := awsFinding(ctx, source, b)
			f.Message, f.Destination = b.Key+": "+f.Message, b.Destination
			findings[i] = f
		})
	}
	wg.Wait()
	return findings, nil
}

func awsFinding(ctx context.Context, source driverkit.AWSKeySource, b config.AWSBlock) ops.Finding {
	keys, err := source(ctx)
	if err != nil {
		f := ops.ErrorFinding("aws-credentials-unavailable", err)
		if strings.HasPrefix(b.Key, "retention.") { // delivery continues
			f.Severity = ops.SeverityWarning
		}
		return f
	}
	expiry := "no known expiry"
	if !keys.Expires.IsZero() {
		expiry = "usable for " + words.Age(time.Until(keys.Expires))
	}
	message := fmt.Sprintf("the credentials come from %s (%s)", keys.Source, expiry)
	if keys.RefreshErr != nil {
		return ops.Finding{Code: "aws-refresh-failing", Message: fmt.Sprintf("%s, but the latest refresh failed: %v", message, keys.RefreshErr), Fix: outrider.Hint(keys.RefreshErr)}
	}
	return ops.Finding{Code: "aws-credentials", Message: message, Fix: "none; this check does not test the permissions of the credentials"}
}
