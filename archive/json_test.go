package archive

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// randomEvents returns the samples and events made of characters that JSON treats specially.
func randomEvents(n int) []store.Retained {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := strings.Split("a|b|\"|\\|/|\b|\f|\n|\r|\t|\x01|\x1f|\x7f|<|%|é|\u2027|\u2028|\u2029|\ufffd|🎉|\\u0041|null|,|}", "|")
	text := func() (s string) {
		for range random.IntN(4) {
			s += pieces[random.IntN(len(pieces))]
		}
		if random.IntN(100) == 0 {
			s += []string{"\x00", "\xff", "\xe2\x80"}[random.IntN(3)]
		}
		return s
	}
	events := withDeliveries(samples())
	for i := range n {
		e := event(i, []byte(text()))
		r := &e.Record
		r.ID, r.Row, r.AggregateType, r.AggregateID, r.Type = text(), text(), text(), text(), text()
		r.Key, r.ContentType, r.Traceparent, r.Unordered = text(), text(), text(), i%3 == 0
		r.Lane, r.Waited, r.AvailableAt = i%5-2, time.Duration(random.Uint64()), time.UnixMicro(int64(random.Uint64())>>random.IntN(64))
		r.Headers, e.Columns = map[string]string{}, map[string]*string{}
		for range random.IntN(3) {
			r.Headers[text()], e.Columns[text()], e.Columns[text()], e.States[text()] = text(), new(text()), nil, store.Excluded
		}
		events = append(events, e)
	}
	return events
}

// expectRoundTrip checks that an event survives encoding and decoding.
func expectRoundTrip(t *testing.T, want store.Retained) {
	t.Helper()
	line, err := marshalLine(want)
	check(t, err)
	got, err := unmarshalLine(line)
	exceptPayload := func(p cmp.Path) bool { return p.Last().String() != ".Payload" }
	if diff := cmp.Diff(want, got, cmp.FilterPath(exceptPayload, cmpopts.EquateEmpty())); err != nil || diff != "" {
		t.Fatalf("%s\n%v\n%s", line, err, diff)
	}
}

func TestLinesKeepSpecialCharacters(t *testing.T) {
	for _, e := range randomEvents(500) {
		expectRoundTrip(t, e)
	}
}

// Other programs read these lines, so a new version of the encoder must not change them.
func TestLinesKeepTheirBytes(t *testing.T) {
	want, err := os.ReadFile("testdata/lines.jsonl")
	check(t, err)
	var got strings.Builder
	check(t, WriteJSON(&got, sequence(randomEvents(20)...)))
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Error(diff)
	}
}

func TestTruncatedLineIsAnError(t *testing.T) {
	line, err := marshalLine(samples()[0])
	check(t, err)
	for i := range len(line) - 1 {
		if _, err := unmarshalLine(line[:i]); err == nil {
			t.Fatalf("accepted %s", line[:i])
		}
	}
}

func FuzzLine(f *testing.F) {
	for _, e := range samples() {
		line, err := marshalLine(e)
		check(f, err)
		f.Add(line[:len(line)-1])
	}
	f.Add([]byte(`{"headers":{` + testkit.Fill(`"h§":"\u0041",`, 1<<20) + `"h":""}}`))
	f.Add([]byte(`{"payload":` + testkit.Fill(`[`, 1<<20)))
	f.Fuzz(func(t *testing.T, line []byte) {
		testkit.LimitCost(t)
		if e, err := unmarshalLine(line); err == nil {
			expectRoundTrip(t, e)
		}
	})
}

func TestTimesFollowTheLayout(t *testing.T) {
	for _, e := range randomEvents(200) {
		at := e.Record.AvailableAt
		parsed, err := record.ParseTime(record.FormatTime(at))
		if err != nil || !parsed.Equal(at) || !at.IsZero() && record.FormatTime(at) != at.UTC().Format("2006-01-02T15:04:05.000000000Z") {
			t.Errorf("%v is written as %q and read as %v, %v", at, record.FormatTime(at), parsed, err)
		}
	}
}
