package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/task"
)

// ask makes one call. While the API is limited or down, its error stops the calls of all instances.
func ask(ctx context.Context, api, taskID, site string) (category string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, api, strings.NewReader(site))
	if err != nil {
		return "", err
	}
	req.Header.Set("Idempotency-Key", taskID)
	status, header, body, err := task.CallAPI(nil, req) // ctx has the worker's timeout
	if status == http.StatusAccepted {                  // a remote job, which the same key polls
		if age, _ := strconv.Atoi(header.Get("Job-Age")); age > 3600 {
			return "", task.Reject(errors.New("the remote job is too old"))
		}
		return "", fmt.Errorf("the remote job is running: %w", task.Snooze(3*time.Second))
	}
	return string(body), err
}
