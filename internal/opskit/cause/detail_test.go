package cause

import "testing"

func TestPatternIgnoresOnlyIdentifiers(t *testing.T) {
	t.Parallel()
	for pair, same := range map[[2]string]bool{
		{"no website 404", "no website 17"}:                                true,
		{"req_9Xk2a: retry in 1.5s", "req_QzTw: retry in 20ms"}:            true,
		{`Get "https://a.example/x": EOF`, `Get "https://b.example": EOF`}: true,
		{"ann@a.example bounced", "bo@b.example bounced"}:                  true,
		{"Error code: 401", "Error code: 503"}:                             false,
		{`{"id":"r1","type":"no_quota"}`, `{"id":"r1","type":"bad_key"}`}:  false,
		{"java.io.IOException", "java.io.EOFException"}:                    false,
	} {
		if a, b := Pattern(pair[0]), Pattern(pair[1]); (a == b) != same {
			t.Errorf("%q has the patterns %q and %q", pair, a, b)
		}
	}
}
