package taskfail

import (
	"errors"
	"net/http"
)

// ResponseError is the error of a response that can come from a framework or a proxy instead of the
// endpoint: one that rejects a task, or does not recognize a probe.
type ResponseError struct {
	Response
	Err error
}

func (e ResponseError) Error() string { return e.Err.Error() }
func (e ResponseError) Unwrap() error { return e.Err }

// Response has what is compared between the responses to a task and a probe.
type Response struct {
	Status int
	Page   bool // the body is an HTML page
	CORS   bool // CORS middleware has answered a probe with a 2xx status
}

// ResponseOf returns the zero value unless err wraps a ResponseError.
func ResponseOf(err error) Response {
	e, _ := errors.AsType[ResponseError](err)
	return e.Response
}

// Succeeded reports a 2xx status.
func (r Response) Succeeded() bool { return r.Status/100 == 2 }

// MayRefuseHost reports whether frameworks respond like this to a host that they do not serve.
func (r Response) MayRefuseHost() bool { return r.Status == http.StatusBadRequest && r.Page }
