package filter

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

var (
	now    = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	sample = store.Entry{
		Row: "90", EventID: "0190a6e2-7c3b-7def-8abc-0123456789ab", Destination: "kafka", Type: "OrderPlaced", State: store.Failed,
		AggregateType: "order", AggregateID: "42", Key: `주문 a*b,"c"`, Class: "timeout", Message: "No reply from 10.0.0.7 in 30s",
		CreatedAt: now.Add(-time.Hour), LastFailure: now.Add(-time.Minute),
	}
	headers = map[string]string{"tenant": "acme", "a:b": ""}

	matching = []string{
		"", "\ufeff STATE:Failed\r\n", "status:pending,failed AND type:Order*", "!state:published", "-type:User*", "type:*der*ed",
		`key:"주문 a*b,\"c\""`, `key:'주문 '*`, "aggregate:order", "aggregate:42", "aggregate:order/4*", "destination:kafka",
		"class:TIMEOUT", "error:timeout", `error:"no REPLY"`, `cause:"No reply from # in #"`,
		Term("cause", errtext.Reference("No reply from # in #")), Term("cause", errtext.Reference("No reply from #.#.#.# in #s")),
		"header.tenant:acme", `header."a:b":""`, "!header.missing:*", "id:1,90", "id:9..100", "row:90..", "id:..90", "id:1..5,80..95",
		"id:0190A6E2-7C3B-7DEF-8ABC-0123456789AB", "since:1h", "since:1d12h until:now", "created:2026-01-31", "created:2h..30m",
		"since:2026-01-31T20:00:00+09:00", `until:"2026-01-31 11:01"`, "failed:5m..",
		"aggregate_id: 42 type: Order*", `key: "주문 "*`, "destination_row:search/7,kafka/90",
		"since:2026-01-31 11:00:00 UTC type:Order*", `since:"2026-01-31 11:00:00 UTC"`, "created:2026-01-31 11:00:00 UTC..2026-01-31 11:00:01 UTC",
	}
	notMatching = []string{
		"state:pending", "state:failed !state:failed", "type:order*", `type:"Order*"`, "type:OrderP*Placed", `key:""`, "aggregate_id:order",
		"header.Tenant:acme", `header.missing:""`, "id:9", "id:100..", "!id:90", "row:" + sample.EventID,
		"since:59m", "until:1h", "created:2026-01-30", "failed:..5m", "cause:reply",
		"destination_row:search/90,kafka/7", "since:2026-01-31 11:00:01 UTC",
	}
)

func TestMatch(t *testing.T) {
	for want, texts := range map[bool][]string{true: matching, false: notMatching} {
		for _, text := range texts {
			if f, err := Parse(text); err != nil || f.Match(&sample, headers, now) != want {
				t.Errorf("%q: want %v; error: %v", text, want, err)
			}
		}
	}
}

func TestSyntaxErrors(t *testing.T) {
	for _, c := range []struct {
		text     string
		position int
		expected string
	}{
		{"key:주문 typo:x", 8, "a field"}, {"state=failed", 6, `":"`}, {"state:broken", 7, "a state"},
		{"!type: state:failed", 7, "a value"}, {"type: AND key:1", 6, "a value"}, {"type: !header.a:b", 6, "a value"}, {"type: ", 6, "a value"},
		{"type:a,", 8, "a value"}, {`key:"a`, 7, "a closing"}, {`key:"\q"`, 6, "escape"}, {"header.:x", 8, "header name"},
		{"id:9..1", 4, "ascending"}, {"id:..", 4, "range"}, {"id:>5", 4, "range"}, {`id:""`, 4, "ID"}, {`error:""`, 7, "text"},
		{"since:-1h", 7, "an age"}, {"since:999999d", 7, "an age"}, {`since:""`, 7, "an age"}, {"created:1h..2h", 9, "EARLIER"},
		{"type:a OR type:b", 8, "a field"}, {strings.Repeat(" ", MaxBytes+1), 1, "bytes"},
		{strings.Repeat("id:1 ", MaxTerms+1), 5*MaxTerms + 1, "terms"}, {"id:1" + strings.Repeat(",1", MaxValues), 2*MaxValues + 4, "values"},
	} {
		_, err := Parse(c.text)
		if e, ok := errors.AsType[*SyntaxError](err); !ok || e.Position != c.position || !strings.Contains(e.Expected, c.expected) {
			t.Errorf("%.40q: got %v, want %q at %d", c.text, err, c.expected, c.position)
		}
	}
}

func TestParams(t *testing.T) {
	f, err := Parse("state:failed,waiting !state:waiting key:k destination:d id:5..100 row:20.. since:1h failed:1m.. header.a:b")
	want := store.ScanParams{
		States: []store.State{store.Failed}, Key: "k", Destination: "d", FromRow: "20", ToRow: "100",
		Since: now.Add(-time.Hour), Content: store.WithHeaders,
	}
	if got := f.Params(now); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range slices.Concat(matching, notMatching) {
		f.Add(text)
	}
	for _, unit := range []string{"a", "*", "a*", `""`, `"\n"`, "a,", "a key:"} {
		f.Add("key:" + testkit.Fill(unit, MaxBytes-4))
		f.Add("key:" + testkit.Fill(unit, MaxBytes+8))
	}
	f.Fuzz(func(t *testing.T, text string) {
		testkit.LimitCost(t)
		parsed, err := Parse(text)
		if err != nil || len(parsed.String()) > MaxBytes {
			return
		}
		again, err := Parse(parsed.String())
		if err != nil || !reflect.DeepEqual(again, parsed) || strings.ContainsFunc(parsed.String(), unicode.IsControl) {
			t.Fatalf("%q has the canonical form %q, which parses to %q, %v", text, parsed, again, err)
		}
		p := parsed.Params(now)
		excluded := p.Key != "" && p.Key != sample.Key || p.States != nil && !slices.Contains(p.States, sample.State) ||
			sample.CreatedAt.Before(p.Since) || !(&value{from: p.FromRow, to: p.ToRow}).hasRow(sample.Row)
		if excluded && parsed.Match(&sample, headers, now) {
			t.Fatalf("the scan conditions of %q exclude a match: %+v", text, p)
		}
	})
}

func FuzzTerm(f *testing.F) {
	for _, s := range []string{"", "*", "a b", "'a'", "\x1b[2J\xff", "a\u00a0b", sample.Key, sample.Message, sample.EventID} {
		f.Add(s)
	}
	digits := regexp.MustCompile(`\d+`)
	f.Fuzz(func(t *testing.T, s string) {
		testkit.LimitCost(t)
		s = s[:min(len(s), 2048)]
		parsed, err := Parse(Term("key", s) + " " + Term("cause", cause.Group(s)))
		if err != nil || parsed.Match(&store.Entry{Key: s + "x", Message: s}, nil, now) ||
			!parsed.Match(&store.Entry{Key: s, Message: digits.ReplaceAllString(s, "7")}, nil, now) {
			t.Fatalf("%q does not select exactly %q: %v", parsed, s, err)
		}
	})
}
