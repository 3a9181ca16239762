package words

import "testing"

func TestUnescape(t *testing.T) {
	for escaped, want := range map[string]string{
		`{"name": "\uae40\ucca0\uc218"}`: `{"name": "김철수"}`,
		`"caf\u00E9 \ud83d\ude00"`:       `"café 😀"`,
		`"\\\uae40 \uae4`:                `"\\김 \uae4`,
	} {
		if got := Unescape(escaped); got != want {
			t.Errorf("Unescape(%s) = %s, want %s", escaped, got, want)
		}
	}
	// These are an escaped backslash, ASCII, a lone surrogate, a change of direction and a line separator.
	for _, text := range []string{`"\\uae40"`, `"\u0022\u003c\u001b\n"`, `"\ud83d"`, `"\u202e"`, `"\u2028"`} {
		if got := Unescape(text); got != text {
			t.Errorf("Unescape(%s) = %s, want it unchanged", text, got)
		}
	}
}
