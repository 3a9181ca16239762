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
	Status  int    `json:"status"`
	Title   string `json:"title"`
	Detail  string `json:"detail"`
	Code    string `json:"code,omitempty" doc:"Stable name of the kind of error."`
	Hint    string `json:"hint,omitempty" doc:"How to fix the error."`
	Changed int    `json:"changed,omitempty" doc:"Events that a retry or skip changed before it failed."`
}

// ErrUnauthenticated is the kind of a Problem with the status 401.
var ErrUnauthenticated = errors.New("not authenticated")

// errorKinds maps errors to responses and back. The last entry that matches an error
// applies, and the first entry of a status is its default.
var errorKinds = []struct {
	err    error
	code   string
	status int
}{
	{ops.ErrInvalid, "invalid", http.StatusBadRequest},
	{store.ErrNotRowID, "invalid", http.StatusBadRequest},
	{ErrUnauthenticated, "unauthenticated", http.StatusUnauthorized},
	{ops.ErrRefused, "refused", http.StatusForbidden},
	{ops.ErrNotFound, "not_found", http.StatusNotFound},
	{ops.ErrConflict, "conflict", http.StatusConflict},
	{ops.ErrNoOpsTables, "no_ops_tables", http.StatusConflict},
	{store.ErrRowRejected, "row_rejected", http.StatusConflict},
}

// NewProblem returns a Problem with the standard title and code of status.
func NewProblem(status int, detail, hint string) *Problem {
	p := &Problem{Status: status, Title: http.StatusText(status), Detail: detail, Hint: hint}
	for _, kind := range errorKinds {
		if kind.status == status {
			p.Code = kind.code
			break
		}
	}
	return p
}

func (p *Problem) Error() string { return p.Detail }

// Unwrap returns the kind of error, such as ops.ErrNotFound, or nil.
func (p *Problem) Unwrap() error {
	for _, kind := range errorKinds {
		if kind.code == p.Code {
			return kind.err
		}
	}
	return nil
}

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
		}
	}
	return Problem{Status: status, Title: http.StatusText(status), Detail: err.Error(), Code: code, Hint: outrider.Hint(err)}
}
