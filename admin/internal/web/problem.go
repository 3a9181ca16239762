package web

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// ProblemType is the media type of a Problem.
const ProblemType = "application/problem+json"

// Problem is an error in the format of RFC 9457.
type Problem struct {
	Status int    `json:"status"`
	Title  string `json:"title"`
	Detail string `json:"detail"`
	Code   string `json:"code,omitempty" doc:"Stable name of the kind of error."`
	Hint   string `json:"hint,omitempty" doc:"How to fix the error."`
}

// errorKinds maps errors to responses and back. The first match applies.
var errorKinds = []struct {
	err    error
	code   string
	status int
}{
	{ops.ErrNoOpsTables, "no_ops_tables", http.StatusConflict},
	{ops.ErrInvalid, "invalid", http.StatusBadRequest},
	{ops.ErrNotFound, "not_found", http.StatusNotFound},
	{ops.ErrRefused, "refused", http.StatusForbidden},
	{ops.ErrConflict, "conflict", http.StatusConflict},
	{store.ErrUnknownDestination, "unknown_destination", http.StatusNotFound},
	{errors.ErrUnsupported, "unsupported", http.StatusConflict},
}

// NewProblem returns a Problem with the standard title of status.
func NewProblem(status int, detail, hint string) *Problem {
	return &Problem{Status: status, Title: http.StatusText(status), Detail: detail, Hint: hint}
}

func (p *Problem) Error() string { return p.Detail }

// Unwrap returns the kind of error, such as ops.ErrNotFound, or nil.
func (p *Problem) Unwrap() error {
	for _, kind := range errorKinds {
		if kind.code == p.Code {
			return kind.err
		}
	}
	switch p.Status {
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong:
		return ops.ErrInvalid
	case http.StatusForbidden:
		return ops.ErrRefused
	case http.StatusNotFound:
		return ops.ErrNotFound
	}
	return nil
}

// GetStatus implements huma.StatusError.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType implements huma.ContentTypeFilter.
func (*Problem) ContentType(string) string { return ProblemType }

// Write sends the problem as JSON.
func (p *Problem) Write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", ProblemType)
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // the client has disconnected
}

// TooLarge is the problem of a body that exceeds its route's limit.
func TooLarge() *Problem {
	return NewProblem(http.StatusRequestEntityTooLarge, "the request body is too large", "see docs/reference/limits.md")
}

// Problem describes err without secrets. An error of no known kind comes from a
// database or another dependency, and has the status 503.
func (s *Site) Problem(err error) *Problem {
	p := classify(err)
	p.Detail, p.Hint = strings.TrimSpace(s.Redact(p.Detail)), s.Redact(p.Hint)
	return &p
}

func classify(err error) Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return *p
	}
	if errors.As(err, new(*http.MaxBytesError)) {
		return *TooLarge()
	}
	status, code := http.StatusServiceUnavailable, "unavailable"
	for _, kind := range errorKinds {
		if errors.Is(err, kind.err) {
			status, code = kind.status, kind.code
			break
		}
	}
	return Problem{Status: status, Title: http.StatusText(status), Detail: err.Error(), Code: code, Hint: outrider.Hint(err)}
}
