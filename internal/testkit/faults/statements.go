package faults

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Counter is a proxy that counts SQL statements, including SET, BEGIN, COMMIT and pings.
type Counter struct {
	proxy *Freezer

	mu       sync.Mutex
	requests map[string]int
}

// NewCounter forwards to host:port of a PostgreSQL or MySQL server. Its clients must not use TLS.
func NewCounter(t testing.TB, target string, mysql bool) *Counter {
	t.Helper()
	c := &Counter{requests: map[string]int{}}
	c.proxy = NewFreezer(t, Freeze{Target: target, MySQL: mysql, observe: func(request string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests[request]++
	}})
	return c
}

// Addr returns the address for clients.
func (c *Counter) Addr() string { return c.proxy.Addr() }

var constant = regexp.MustCompile(`'(?:[^'\\]|\\.)*'|\$?\b\d+\b`)

// Take returns the statements since the previous call.
func (c *Counter) Take() Statements {
	c.mu.Lock()
	requests := c.requests
	c.requests = map[string]int{}
	c.mu.Unlock()
	s := Statements{}
	for request, n := range requests {
		for statement := range strings.SplitSeq(constant.ReplaceAllString(request, "?"), ";") {
			if words := strings.Fields(strings.ToLower(statement)); len(words) > 0 {
				s[strings.Join(words, " ")] += n
			}
		}
	}
	return s
}

// Statements has the number of calls of each statement, in lower case and with ? for each constant.
type Statements map[string]int

// Total returns the number of all calls.
func (s Statements) Total() (total int) {
	for _, n := range s {
		total += n
	}
	return total
}

// String lists the statements by frequency.
func (s Statements) String() string {
	var text strings.Builder
	for _, statement := range slices.SortedFunc(maps.Keys(s), func(a, b string) int { return cmp.Or(s[b]-s[a], cmp.Compare(a, b)) }) {
		fmt.Fprintf(&text, "%6d  %.200s\n", s[statement], statement)
	}
	return text.String()
}
