package ops_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestMaskFields(t *testing.T) {
	for _, c := range []struct{ rule, in, want string }{
		{"email", `{"n": 12345678901234567890, "a": [{"EMail" :  "x" , "b": 1e999}]}`, `{"n": 12345678901234567890, "a": [{"EMail" :  M , "b": 1e999}]}`},
		{"email", `{"\u0065mail":{"a":[1]},"email":5 }`, `{"\u0065mail":M,"email":M }`},
		{"items[].card", `{"card":1,"items":[{"card":2},{"card":null}]}`, `{"card":1,"items":[{"card":M},{"card":M}]}`},
		{"$.id", `{"id":1,"a":{"id":2}}`, `{"id":M,"a":{"id":2}}`},
		{"a.b", `{"a.b":1}`, `{"a.b":M}`},
		{"*token", "\ufeff" + `[{"api_token":"x"},"token"]`, `[{"api_token":M},"token"]`},
		{"email", `{"email":"x"`, ""},
		{"email", `{} {"email":"x"}`, ""},
		{"a[0]", `{"a":[1]}`, ""},
	} {
		want := strings.NewReplacer("EM", "EM", "M", `"[masked]"`).Replace(c.want)
		for limit := 1; limit <= len(want)+1; limit++ {
			p := ops.Mask{Fields: []string{c.rule}}.Preview([]byte(c.in), limit)
			if p.Text != want[:min(limit, len(want))] || p.Truncated != (limit < len(want)) || p.Hidden != (want == "") || p.Size != len(c.in) {
				t.Fatalf("rule %s on %s with limit %d: %+v", c.rule, c.in, limit, p)
			}
		}
	}
}

func TestMaskPreviewIsBounded(t *testing.T) {
	for _, unit := range []string{"한", "\xff\x00\x01"} {
		p := ops.Mask{}.Preview([]byte(strings.Repeat(unit, 3<<20)), ops.PreviewBytes)
		if n := len(p.Text) + len(p.Binary); n > ops.PreviewBytes || n < ops.PreviewBytes-3 || !p.Truncated || (p.Binary == nil) != (unit == "한") {
			t.Errorf("%q: %d bytes of text, %d of binary", unit, len(p.Text), len(p.Binary))
		}
	}
}

func TestMaskHeaders(t *testing.T) {
	m, in := ops.Mask{Headers: []string{"auth*"}}, map[string]string{"Authorization": "secret", "tenant": "acme"}
	if got := m.MaskHeaders(in); got["Authorization"] != "[masked]" || got["tenant"] != "acme" || in["Authorization"] != "secret" {
		t.Errorf("got %v from %v", got, in)
	}
	for where, want := range map[string]error{"!header.Authorization:s*": ops.ErrRefused, "header.tenant:a": nil, "x": ops.ErrInvalid} {
		if err := m.CheckFilter(where); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", where, err, want)
		}
	}
}
