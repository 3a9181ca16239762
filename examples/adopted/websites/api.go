package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/task"
)

// ask makes one call. While the API is limited or down, its error stops the calls of all instances.
//
//nolint:errcheck // the body is only read
func ask(ctx context.Context, api, taskID, site string) (category string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, api, strings.NewReader(site))
	if err != nil {
		return "", err
	}
	req.Header.Set("Idempotency-Key", taskID)
	res, err := http.DefaultClient.Do(req) // ctx has the worker's timeout
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" || errors.As(err, new(*tls.CertificateVerificationError)) {
		return "", task.HoldType(fmt.Errorf("the API is unreachable: %w", err), 0)
	} else if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode == http.StatusOK {
		return string(body), err
	}
	err = fmt.Errorf("%s: %s", res.Status, body)
	switch res.StatusCode {
	case http.StatusAccepted: // a remote job, which the same key polls
		if age, _ := strconv.Atoi(res.Header.Get("Job-Age")); age > 3600 {
			return "", task.Reject(errors.New("the remote job is too old"))
		}
		return "", fmt.Errorf("the remote job is running: %w", task.Snooze(3*time.Second))
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, 529, http.StatusUnauthorized:
		return "", task.HoldType(err, task.ParseRetryAfter(res.Header.Get("Retry-After")))
	}
	return "", err
}
