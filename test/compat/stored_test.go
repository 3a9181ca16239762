package compat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// missing returns the elements of want that are not in got.
func missing(want, got []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(s string) bool { return slices.Contains(got, s) })
}

// requireKept checks that the current build reports every value that the release has. The examples
// show that the values were collected at all.
func requireKept(t *testing.T, released, current []string, examples ...string) {
	t.Helper()
	for _, example := range examples {
		if !strings.Contains(strings.Join(released, "\n"), example) {
			t.Errorf("%q is not among the released values: %q", example, released)
		}
	}
	for _, value := range missing(released, current) {
		t.Errorf("removed or changed since the release: %s", value)
	}
}

// jsonValues lists the path and value of every scalar in a sequence of JSON documents.
// It omits the suggested next command, which is advice and not stored data.
func jsonValues(d *deployment, name, text string) (facts []string) {
	d.t.Helper()
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			delete(value, "next")
			for member, inner := range value {
				walk(path+"."+member, inner)
			}
		case []any:
			for i, element := range value {
				walk(fmt.Sprintf("%s[%d]", path, i), element)
			}
		default:
			facts = append(facts, fmt.Sprint(path, " = ", value))
		}
	}
	for i, documents := 0, json.NewDecoder(strings.NewReader(text)); documents.More(); i++ {
		var document any
		d.check(documents.Decode(&document))
		walk(fmt.Sprintf("%s #%d ", name, i), document)
	}
	return facts
}

// storedValues runs commands that only read, and lists what they report.
func storedValues(d *deployment, b *build, source string, commands ...string) (facts []string) {
	d.t.Helper()
	for _, command := range commands {
		facts = append(facts, jsonValues(d, source+": "+command, d.operate(b, source, strings.Fields(command+" -o json")...))...)
	}
	return facts
}

// awaitDelivered waits until the webhook has accepted the payloads since the previous call.
// Any other payload is an error. Delivery is at least once, so repetitions are not.
func awaitDelivered(d *deployment, want ...string) {
	d.t.Helper()
	var got []string
	testkit.Eventually(d.t, func() error {
		got = append(got, d.webhook.take()...)
		if absent := missing(want, got); len(absent) > 0 {
			return fmt.Errorf("%q were not delivered", absent)
		}
		return nil
	})
	if others := slices.Compact(missing(got, want)); len(others) > 0 {
		d.t.Errorf("delivered %q in addition to %q", others, want)
	}
}
