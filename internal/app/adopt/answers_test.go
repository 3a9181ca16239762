package adopt

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestAnswerLimits(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{strings.Repeat("[", 2000): "1000 values", strings.Repeat("a", 20000): "16384 bytes"} {
		if _, err := parseAnswer("order", answer); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// An accepted answer has a written form, which is accepted too and means the same.
func FuzzAnswer(f *testing.F) {
	for i, answer := range []string{"a", "[a, h=b]", `{sql: "a || '${X}'"}`, `{a: "NULL", b: {sql: x}}`, "a = 'x'", "5m", None, "[[[a]]]", "&x [*x]", "? a"} {
		for key := range settings {
			f.Add(uint8(key+i), answer)
		}
	}
	table := &sample.Table{Columns: []rowstore.Column{{Name: "a"}, {Name: "b"}}}
	f.Fuzz(func(t *testing.T, index uint8, answer string) {
		testkit.LimitCost(t)
		s := settings[int(index)%len(settings)]
		first, second := (&Facts{}).clone(), (&Facts{}).clone()
		if first.set(s.key, answer, table) != nil || s.format(&first.Table) == "" || len(answer) > maxAnswerTokens/4 {
			return
		}
		written := s.format(&first.Table)
		if err := second.set(s.key, written, table); err != nil || s.format(&second.Table) != written {
			t.Errorf("%s: %q is written as %s, and read as %s: %v", s.key, answer, written, s.format(&second.Table), err)
		}
	})
}
