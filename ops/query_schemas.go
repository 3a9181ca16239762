package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// recentEvents is the size of the sample that shows which versions are in use.
const recentEvents = 10_000

// SchemaVersionsRequest selects the events to count.
type SchemaVersionsRequest struct {
	Where string `json:"where,omitempty"`
}

// SchemaVersionList is ordered by type and version.
type SchemaVersionList struct {
	Versions []SchemaVersion `json:"versions"`
	// Sampled is the number of recent events that were counted, at most 10,000.
	Sampled int64 `json:"sampled"`
	// Partial reports that a search ran out of time, or found more than 1,000 versions.
	Partial bool `json:"partial"`
}

// SchemaVersion describes the use of one version of an event type.
type SchemaVersion struct {
	Type string `json:"type"`
	// Version is empty for events without one.
	Version string `json:"version"`
	// Events is the version's share of the sample.
	Events   int64     `json:"events"`
	LastSeen time.Time `json:"last_seen,omitzero"`
	// Failed counts FAILED deliveries of any age, and Invalid those with class schema.
	Failed  int64 `json:"failed"`
	Invalid int64 `json:"invalid"`
	// Waiting counts the deliveries that wait for this schema.
	Waiting int64 `json:"waiting"`
	// Error is the schema error of the newest event that has one.
	Error string `json:"error,omitempty"`
	// Where selects the version's events.
	Where string `json:"where"`
}

// SchemaVersions reports the versions of recent events, and the failures of each version.
func (q *Queries) SchemaVersions(ctx context.Context, r SchemaVersionsRequest) (SchemaVersionList, error) {
	c := versionCounter{versions: map[[2]string]*SchemaVersion{}}
	failuresCut, err := q.visitNewest(ctx, r.Where, store.WithHeaders, c.addFailure, store.Failed, store.Waiting)
	if err != nil {
		return SchemaVersionList{}, err
	}
	sampleCut, err := q.visitNewest(ctx, r.Where, store.WithHeaders, firstRecords(recentEvents, c.addRecent))
	sorted := slices.SortedFunc(maps.Values(c.versions), func(a, b *SchemaVersion) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(len(a.Version), len(b.Version)), cmp.Compare(a.Version, b.Version))
	})
	versions := convertAll(sorted, func(v *SchemaVersion) SchemaVersion { return *v })
	return SchemaVersionList{versions, c.sampled, failuresCut || sampleCut || c.overflowed}, err
}

// VisitRecent calls visit with up to limit matching events whose payloads are stored,
// newest first and unmasked. It reports whether the search ended after 10 seconds instead.
func (q *Queries) VisitRecent(ctx context.Context, where string, limit int, visit func(*outrider.Record)) (partial bool, err error) {
	if limit < 1 {
		return false, errorf(ErrInvalid, "limit must be at least 1, got %d", limit)
	}
	next := firstRecords(limit, visit)
	return q.visitNewest(ctx, where, store.WithPayload, func(e store.Scanned) bool { return e.Erased || next(e) })
}

// firstRecords visits each row once, although a scan returns it for each destination.
func firstRecords(limit int, visit func(*outrider.Record)) func(store.Scanned) bool {
	last := ""
	return func(e store.Scanned) bool {
		if e.Row != last {
			last, limit = e.Row, limit-1
			visit(e.Record)
		}
		return limit > 0
	}
}

// visitNewest visits matches until visit returns false, and reports whether it ran out of time.
func (q *Queries) visitNewest(ctx context.Context, where string, content store.Content, visit func(store.Scanned) bool, states ...store.State) (bool, error) {
	f, err := parseFilter(where)
	if err != nil {
		return false, err
	}
	if len(states) > 0 {
		f = f.WithStates(states...)
	}
	s, err := q.newSearch(ctx, f, content)
	if err != nil {
		return false, err
	}
	s.params.ByTime, s.params.Descending = true, true
	for start := time.Now(); !s.done && time.Since(start) < summarySearchTime; {
		events, err := s.next(ctx)
		if err != nil || slices.ContainsFunc(events, func(e store.Scanned) bool { return e.Record != nil && !visit(e) }) {
			return false, err
		}
	}
	return !s.done, nil
}

// versionCounter accumulates a SchemaVersionList.
type versionCounter struct {
	versions   map[[2]string]*SchemaVersion
	sampled    int64
	overflowed bool
}

func (c *versionCounter) of(r *outrider.Record) *SchemaVersion {
	key := [2]string{r.Type, r.SchemaVersion()}
	v := c.versions[key]
	if v == nil {
		v = &SchemaVersion{Type: r.Type, Version: r.SchemaVersion(), Where: FilterTerm("type", r.Type) + " " + versionTerm(r.SchemaVersion())}
		if c.overflowed = len(c.versions) == store.MaxRows; !c.overflowed {
			c.versions[key] = v
		}
	}
	if r.CreatedAt.After(v.LastSeen) {
		v.LastSeen = jsonTime(r.CreatedAt)
	}
	return v
}

func versionTerm(version string) string {
	const field = "header." + outrider.SchemaVersionHeader
	if version == "" {
		return "!" + field + ":*"
	}
	return FilterTerm(field, version)
}

func (c *versionCounter) addRecent(r *outrider.Record) {
	c.sampled++
	c.of(r).Events++
}

func (c *versionCounter) addFailure(e store.Scanned) bool {
	v := c.of(e.Record)
	if e.State == store.Failed {
		v.Failed++
	}
	if sink.Class(e.Class) == sink.ClassSchema {
		if v.Error = cmp.Or(v.Error, e.Message); e.State == store.Failed {
			v.Invalid++
		} else {
			v.Waiting++
		}
	}
	return true
}
