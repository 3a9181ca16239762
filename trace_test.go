package outrider

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

type fixedTrace string

func (f fixedTrace) Traceparent(context.Context) string { return string(f) }

func TestTraceContext(t *testing.T) {
	t.Parallel()
	const current, explicit = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00-1af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
	for _, c := range []struct{ current, own, want string }{
		{current, "", current}, {current, explicit, explicit}, {"", "", ""}, {"malformed", "", ""},
	} {
		o, db := newOutbox(t, Config{Dialect: Postgres, TraceContext: fixedTrace(c.current)}), &statementLog{}
		events := []Event{placed()}
		events[0].Traceparent = c.own
		if err := o.Add(t.Context(), db, events...); err != nil || events[0].Traceparent != c.own {
			t.Fatalf("%+v: error %v, and the caller's event has %q", c, err, events[0].Traceparent)
		}
		if _, err := o.AddTasks(t.Context(), db, Task{Type: "T", Traceparent: c.own}); err != nil {
			t.Fatal(err)
		}
		for _, args := range db.args {
			if got := fmt.Sprint(args...); !strings.Contains(got, c.want) || strings.Contains(got, "traceparent") != (c.want != "") {
				t.Errorf("%+v: the arguments are %s", c, got)
			}
		}
	}
}
