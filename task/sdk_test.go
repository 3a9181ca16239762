package task_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/task"
)

type sdkError struct {
	*http.Response
	Code int
}

func (*sdkError) Error() string { return "POST /v1?key=secret: the reason" }

// test/sdks has the errors of the real SDKs.
func TestSDKOutcome(t *testing.T) {
	t.Parallel()
	failed := func(err error) error {
		return &url.Error{Op: "Post", URL: "https://api.invalid/v1?key=secret", Err: err}
	}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"no error":        {nil, "success"},
		"a response":      {fmt.Errorf("wrapped: %w", &sdkError{Response: &http.Response{StatusCode: http.StatusTooManyRequests}}), "hold"},
		"only a status":   {&sdkError{Code: http.StatusServiceUnavailable}, "hold"},
		"another code":    {&sdkError{Code: 4290}, "attempt"},
		"an outcome":      {task.Reject(&sdkError{Code: http.StatusTooManyRequests}), "fail"},
		"no connection":   {failed(&net.OpError{Op: "dial", Err: errors.New("refused")}), "hold"},
		"lost connection": {failed(&net.OpError{Op: "read", Err: errors.New("reset")}), "attempt"},
		"canceled dial":   {failed(&net.OpError{Op: "dial", Err: context.Canceled}), "attempt"},
	} {
		err := task.SDKOutcome(c.err)
		if got := apiOutcomeName(err); got != c.want || c.want != "fail" && strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: got %s: %v", name, got, err)
		}
	}
	if err := task.SDKOutcome(failed(context.DeadlineExceeded)); !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "secret") {
		t.Errorf("a timeout has become %v", err)
	}
}
