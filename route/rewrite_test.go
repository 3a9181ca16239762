package route

import (
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestRewritten(t *testing.T) {
	for _, c := range []struct{ template, pattern, replacement, want string }{
		{"{type}", "(?<name>.*)Placed", "${name}s", "Orders"},
		{"{type}", "Order|Placed", "partial", "OrderPlaced"},
		{"{type}", "Order.*?", "Bet", "BetPlaced"},
		{"constant", "(.*)", "a.$1", "a.constant"},
	} {
		template, err := ParseTemplate(c.template)
		if err == nil {
			template, err = template.Rewritten(c.pattern, c.replacement)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := template.Expand(&outrider.Record{Event: outrider.Event{Type: "OrderPlaced"}}); err != nil || got != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
	if _, err := (Template{}).Rewritten("a)(b", ""); err == nil {
		t.Error("an invalid pattern was accepted")
	}
}
