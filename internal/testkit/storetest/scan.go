package storetest

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var scanTests = []test{
	{"States", testScanStates},
	{"Ranges", testScanRanges},
	{"Content", testScanContent},
	{"LateCommit", testScanLateCommit},
	{"Destinations", testScanDestinations},
	{"Erased", testScanErased},
	{"Failures", testCountFailures},
	{"History", testBatchHistory},
}

// optional returns an optional interface of the store, or skips the test.
func optional[T any](b *bench) T {
	s, ok := b.Store.(T)
	if !ok {
		b.t.Skipf("not a %v", reflect.TypeFor[T]())
	}
	return s
}

// scan reads all pages.
func (b *bench) scan(p store.ScanParams) (out []store.Scanned) {
	b.t.Helper()
	for {
		page, err := optional[store.SQLStore](b).Scan(b.ctx, p)
		if err != nil || page.Now.IsZero() {
			b.t.Fatalf("scan %+v at %v: %v", p, page.Now, err)
		}
		out = append(out, page.Events...)
		if p.After = page.Next; p.After == "" {
			return out
		}
	}
}

// wantScan checks a scan in both directions, with small and large pages.
func (b *bench) wantScan(p store.ScanParams, want ...outrider.Event) {
	b.t.Helper()
	for _, p.Descending = range []bool{false, true} {
		for _, p.Limit = range []int{0, 1} {
			var got []string
			for _, e := range b.scan(p) {
				got = append(got, e.EventID)
			}
			if p.Descending {
				slices.Reverse(got)
			}
			if !slices.Equal(got, idsOf(want)) {
				b.t.Fatalf("scan %+v: got %v, want %v", p, got, idsOf(want))
			}
		}
	}
}

func inStates(destination string, states ...store.State) store.ScanParams {
	return store.ScanParams{Destination: destination, States: states}
}

func testScanStates(b *bench) {
	b.wantScan(store.ScanParams{})
	e := b.sorts(b.owner())
	b.wantScan(store.ScanParams{}, e...)
	for state, want := range map[store.State][]outrider.Event{
		store.Published: {e[0]}, store.Waiting: {e[1]}, store.Pending: {e[2], e[4], e[7]}, store.Failed: {e[3]},
		store.Scheduled: {e[5]}, store.InHand: {e[6]}, store.Discarded: nil, store.Excluded: nil,
	} {
		b.wantScan(inStates(mainDest, state), want...)
	}
	b.wantScan(inStates("", store.Failed, store.Published), e[0], e[3])
	b.wantScan(inStates("unknown"))
	b.wantScan(store.ScanParams{Key: "fail"}, e[3], e[4])
	b.wantScan(store.ScanParams{Key: "fail", States: []store.State{store.Pending, store.Waiting}}, e[4])
}

func testScanRanges(b *bench) {
	e := b.sorts(b.owner())
	all := b.scan(store.ScanParams{})
	b.wantScan(store.ScanParams{FromRow: all[2].Row, ToRow: all[4].Row}, e[2:5]...)
	b.wantScan(store.ScanParams{Rows: []string{all[3].Row, "malformed", all[1].Row, all[3].Row}}, e[1], e[3])
	if rest := b.scan(store.ScanParams{After: all[6].Cursor}); len(rest) != 1 || rest[0].EventID != e[7].ID {
		b.t.Errorf("after a cursor: %+v", rest)
	}
	if at := all[6].CreatedAt; !at.IsZero() {
		n := slices.IndexFunc(all, func(s store.Scanned) bool { return !s.CreatedAt.Before(at) })
		b.wantScan(store.ScanParams{Since: at}, e[n:]...)
		b.wantScan(store.ScanParams{Until: at}, e[:n]...)
		b.wantScan(store.ScanParams{Since: at.Add(forever)})
	}
	if _, err := optional[store.SQLStore](b).Scan(b.ctx, store.ScanParams{Rows: make([]string, store.MaxRows+1)}); err == nil {
		b.t.Error("too many rows were accepted")
	}
}

// largePayload is too large to be read together with its row.
func largePayload() []byte { return fmt.Appendf(nil, `{"n": "%s"}`, strings.Repeat("x", 40_000)) }

func testScanContent(b *bench) {
	e := events("a", "b")
	e[0].Headers, e[1].Payload = map[string]string{"tenant": "acme"}, largePayload()
	b.put(e...)
	sent := b.owner().drain(2, nil)
	bare, headers, full := b.scan(store.ScanParams{}), b.scan(store.ScanParams{Content: store.WithHeaders}), b.scan(store.ScanParams{Content: store.WithPayload})
	for i, want := range sent {
		if bare[i].Record != nil || len(headers[i].Record.Payload) > 0 || !maps.Equal(headers[i].Record.Headers, want.Headers) {
			b.t.Errorf("event %d without its payload: %+v and %+v", i, bare[i].Record, headers[i].Record)
		}
		if !bytes.Equal(full[i].Record.Payload, want.Payload) || bare[i].Erased || headers[i].Erased || full[i].Erased {
			b.t.Errorf("event %d is erased or has the wrong payload", i)
		}
	}
}

// A pending event is found even if later rows are published.
func testScanLateCommit(b *bench) {
	if b.harness.OneWriter {
		b.t.Skip("one writer")
	}
	m, late, open := b.owner(), event("late"), b.begin()
	open.add(late)
	m.publishNew(events("a", "b")...)
	open.commit()
	b.wantScan(inStates("", store.Pending), late)
}

func testScanDestinations(b *bench) {
	h := b.startLate()
	b.wantScan(inStates("second", store.Excluded), h[store.Excluded]...)
	b.wantScan(inStates("", store.Discarded), h[store.Discarded]...)
	page, err := optional[store.SQLStore](b).Scan(b.ctx, store.ScanParams{Limit: 1})
	if err != nil || len(page.Events) != 2 || page.Events[0].Row != page.Events[1].Row {
		b.t.Errorf("a page of one row with two destinations: %+v, %v", page, err)
	}
}

// An erased event is excluded for a destination that is added later.
func testScanErased(b *bench) {
	e := b.owner().publishNew(event("a"))
	b.retention().remove(allPayloads, e...)
	if got := b.scan(store.ScanParams{}); len(got) != 1 || !got[0].Erased {
		b.t.Errorf("an erased event: %+v", got)
	}
	if b.caps.FanOut {
		b.to("second", both(true)...).idle()
		b.wantScan(inStates(mainDest, store.Published), e...)
		b.wantScan(inStates("second", store.Excluded), e...)
	}
}

func testCountFailures(b *bench) {
	counter, m := optional[store.SQLStore](b), b.owner()
	b.put(spread(5, 5)...)
	var outcomes []store.Outcome
	for _, message := range []string{"status code 401", "status code 404", "order 7 is invalid", "order 1234 is invalid"} {
		o := failed(1, false)
		o.Message = message
		outcomes = append(outcomes, o)
	}
	m.settle(m.hand(), append(outcomes, waiting(1, forever))...)
	for limit, want := range map[int]int{1: 1, 10: 3} {
		groups, err := counter.CountFailures(b.ctx, "", limit)
		if err != nil || len(groups) != want {
			b.t.Fatalf("limit %d: %+v, %v", limit, groups, err)
		}
		g := groups[0]
		if g.Count != (store.Count{N: 2}) || g.Destination != mainDest || g.Type != "Happened" || g.Class != "invalid" ||
			!strings.HasPrefix(g.Message, "order ") || g.Row == "" || g.First.IsZero() || g.Last.Before(g.First) {
			b.t.Errorf("the largest group: %+v", g)
		}
	}
	if groups, err := counter.CountFailures(b.ctx, "unknown", 10); err != nil || len(groups) > 0 {
		b.t.Errorf("an unknown destination: %+v, %v", groups, err)
	}
}

func testBatchHistory(b *bench) {
	historian, m, e := optional[store.Historian](b), b.owner(), event("a")
	b.put(e)
	m.settle(m.hand(), waiting(1, 0))
	m.drain(1, nil)
	m.publishNew(event("a"))
	got, err := historian.History(b.ctx, b.rowsOf(e)[0])
	if err != nil || len(got) != 2 {
		b.t.Fatalf("history: %+v, %v", got, err)
	}
	for i, kind := range []store.Kind{store.Fresh, store.Due} {
		if g := got[i]; g.Kind != kind || g.Published != i || g.Records != 1 || g.Relay != "relay" || len(g.Receipts) != 1 || g.SettledAt.IsZero() {
			b.t.Errorf("batch %d: %+v", i, g)
		}
	}
	if got, err := historian.History(b.ctx, "malformed"); err != nil || len(got) > 0 {
		b.t.Errorf("a malformed row: %+v, %v", got, err)
	}
}
