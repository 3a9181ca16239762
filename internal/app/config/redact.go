package config

import (
	"cmp"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/redact"
)

// values returns every scalar under n, with environment variables expanded. Any of them
// can be a URL with credentials, if only by mistake.
func (d *decoder) values(n *node) []string {
	text, err := interpolate(n.text, d.lookup)
	if err != nil {
		text = n.text
	}
	all := []string{text}
	for _, e := range n.entries {
		all = append(all, d.values(e.value)...)
	}
	for _, item := range n.items {
		all = append(all, d.values(item)...)
	}
	return all
}

// webhooks returns the values of the workers and of the HTTP destinations, among which are their URLs.
func (d *decoder) webhooks(root *node) (all []string) {
	for _, key := range []string{"workers", "destinations"} {
		for _, item := range cmp.Or(child(root, key), &node{}).items {
			if key == "workers" || child(item, "http") != nil {
				all = append(all, d.values(item)...)
			}
		}
	}
	return all
}

// maskURLs makes Redact mask the credentials of the URLs among values and c's secrets.
func (c *Config) maskURLs(values ...string) {
	for _, s := range c.secrets {
		values = append(values, s.Reveal())
	}
	var urls []string
	for _, v := range values {
		if strings.Contains(v, "://") {
			urls = append(urls, v)
		}
	}
	c.urls = redact.Replacer(urls...)
}

// invalid returns the problems as an error, sorted and without secrets.
func (c *Config) invalid(problems []Problem) *Error {
	e := &Error{File: c.file, Problems: problems}
	e.sort()
	for i := range e.Problems {
		e.Problems[i].Message = c.Redact(e.Problems[i].Message)
	}
	return e
}
