package awslogin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
)

const (
	// fetchTimeout limits all requests and programs of one refresh.
	fetchTimeout = 30 * time.Second
	// expiryMargin is the remaining lifetime below which callers wait for a refresh.
	expiryMargin = time.Minute
	// rereadInterval applies to credentials without an expiry, such as the keys of a profile.
	rereadInterval = 5 * time.Minute
	// minInterval separates two refreshes.
	minInterval = time.Second
	// retryInterval follows a failed refresh while the previous credentials are valid.
	retryInterval = 10 * time.Second
)

var errNoResponse = outrider.WithHint(fmt.Errorf("%w: the source of the AWS credentials has not responded", secret.ErrUnavailable),
	"check that this host can reach STS or its metadata service, and that credential_process does not wait for input")

// cache refreshes credentials in the background after half of their lifetime, so that callers wait
// only if they have none. aws.CredentialsCache makes a caller wait for each refresh, hides its
// failure, and then continues to return credentials that have expired.
type cache struct {
	fetch func(context.Context) (aws.Credentials, error)

	mu        sync.Mutex
	current   aws.Credentials
	err       error // of the latest refresh
	fetchedAt time.Time
	refreshAt time.Time
	running   chan struct{} // closed when the refresh ends; nil without one
}

func (c *cache) get(ctx context.Context) (aws.Credentials, error) {
	if wait := c.startRefresh(ctx); wait != nil {
		select {
		case <-wait:
		case <-ctx.Done():
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.validFor(0):
		return c.current, nil
	case c.err == nil:
		return aws.Credentials{}, errNoResponse
	case c.current.HasKeys():
		return aws.Credentials{}, fmt.Errorf("the AWS credentials expired at %s: %w", c.current.Expires.UTC().Format(time.RFC3339), c.err)
	}
	return aws.Credentials{}, c.err
}

// startRefresh starts a refresh if one is due. It returns a channel if the caller has to wait.
func (c *cache) startRefresh(ctx context.Context) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil && (!time.Now().Before(c.refreshAt) || c.err == nil && !c.validFor(0)) {
		c.running = make(chan struct{})
		go c.refresh(context.WithoutCancel(ctx)) // other callers share its result
	}
	if c.validFor(expiryMargin) || c.validFor(0) && c.err != nil {
		return nil
	}
	return c.running
}

func (c *cache) validFor(d time.Duration) bool {
	return c.current.HasKeys() && (!c.current.CanExpire || time.Until(c.current.Expires) > d)
}

func (c *cache) refresh(ctx context.Context) {
	fresh, err := c.fetchInTime(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	interval := minInterval
	switch {
	case err == nil && fresh.CanExpire:
		c.current, interval = fresh, max(time.Until(fresh.Expires)/2, minInterval)
	case err == nil:
		c.current, interval = fresh, rereadInterval
	case c.validFor(retryInterval):
		interval = retryInterval
	}
	c.err, c.fetchedAt, c.refreshAt = err, time.Now(), time.Now().Add(interval)
	close(c.running)
	c.running = nil
}

// fetchInTime does not rely on fetch to return: the SDK waits for the children of a credential_process.
func (c *cache) fetchInTime(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	var fresh aws.Credentials
	result := make(chan error, 1)
	go func() {
		var err error
		fresh, err = c.fetch(ctx)
		result <- err
	}()
	select {
	case err := <-result:
		return fresh, err
	case <-ctx.Done():
		return aws.Credentials{}, errNoResponse
	}
}

// invalidate spares new credentials, because requests that were in flight report the previous ones.
func (c *cache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.fetchedAt) >= minInterval {
		c.current, c.refreshAt = aws.Credentials{}, time.Time{}
	}
}

func (c *cache) lastError() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}
