package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

const (
	maxResponse = 256 << 20
	addressHint = "check that the URL is that of the console, including its scheme and any path prefix"
)

// Remote is a table on a server.
type Remote struct {
	Table
	// URL includes the prefix and has no final slash.
	URL   string
	Token string
	HTTP  *http.Client
}

// Call sends a request to a server. An error response is returned as a *web.Problem.
func (e Endpoint[Request, Result]) Call(ctx context.Context, to Remote, req Request) (result Result, _ error) {
	fields, err := toObject(req)
	if err != nil {
		return result, err
	}
	r, err := e.request(ctx, to, fields)
	if err != nil {
		return result, err
	}
	resp, err := to.HTTP.Do(r)
	if err != nil {
		return result, outrider.WithHint(err, "check that the server is running; "+addressHint)
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	err = readResponse(resp, &result)
	return result, err
}

func toObject(value any) (fields object, _ error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err = decoder.Decode(&fields)
	return fields, err
}

// request is the inverse of input.decode.
func (s spec) request(ctx context.Context, to Remote, fields object) (*http.Request, error) {
	path, err := s.fillPath(fields)
	if err != nil {
		return nil, err
	}
	query := url.Values{}
	var body []byte
	if s.method == http.MethodGet {
		query = toQuery(fields)
	} else if body, err = json.Marshal(fields); err != nil {
		return nil, err
	}
	if to.Source != "" && !s.global {
		query.Set("source", to.Source)
	}
	if to.Tasks && !s.global {
		query.Set("tasks", "true")
	}
	r, err := http.NewRequestWithContext(ctx, s.method, to.URL+Root+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = query.Encode()
	r.Header.Set("Content-Type", jsonType)
	r.Header.Set("Cache-Control", "no-cache")
	if to.Token != "" {
		r.Header.Set("Authorization", "Bearer "+to.Token)
	}
	return r, nil
}

// fillPath moves the path parameters from fields to the path.
func (s spec) fillPath(fields object) (string, error) {
	segments := strings.Split(s.path, "/")
	for i, segment := range segments {
		name := strings.Trim(segment, "{}")
		if name == segment {
			continue
		}
		value, _ := fields[name].(string)
		if value == "" {
			return "", web.NewProblem(http.StatusBadRequest, name+" is required", "")
		}
		segments[i] = strings.ReplaceAll(url.PathEscape(value), ".", "%2E") // an ID can be ".."
		delete(fields, name)
	}
	return strings.Join(segments, "/"), nil
}

func toQuery(fields object) url.Values {
	query := url.Values{}
	for name, value := range fields {
		list, ok := value.([]any)
		if !ok && value != nil {
			list = []any{value}
		}
		for _, item := range list {
			query.Add(name, fmt.Sprint(item))
		}
	}
	return query
}

func readResponse(resp *http.Response, result any) error {
	body := json.NewDecoder(io.LimitReader(resp.Body, maxResponse))
	mediaType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	var problem web.Problem
	switch {
	case mediaType == jsonType && resp.StatusCode == http.StatusOK:
		if err := body.Decode(result); err != nil {
			return fmt.Errorf("read the server's response: %w", err)
		}
		return nil
	case mediaType == web.ProblemType && body.Decode(&problem) == nil && problem.Detail != "":
		return outrider.WithHint(&problem, problem.Hint)
	}
	return outrider.WithHint(fmt.Errorf("the response (HTTP %d) is not from the admin API", resp.StatusCode), addressHint)
}
