package yamltext

import "testing"

// The packages adopt and connector load what they write with the configuration's parser.
func TestForms(t *testing.T) {
	for text, want := range map[string][2]string{
		"order_id": {"order_id", "order_id"},
		"No":       {`"No"`, `"No"`},
		"1e3":      {`"1e3"`, `"1e3"`},
		"a #b\n":   {`"a #b\n"`, `"a #b\n"`},
		"${X}":     {`"$${X}"`, `"${X}"`},
		"$${X}":    {`"$$${X}"`, `"$${X}"`},
	} {
		if got := [2]string{Value(text), Key(text)}; got != want || Unescape(Escape(text)) != text {
			t.Errorf("%q is written as the value %s and the key %s, want %s", text, got[0], got[1], want)
		}
	}
}
