package logstore

import (
	"reflect"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestBind(t *testing.T) {
	t.Parallel()
	const query = `update {leases} set open = '{"open":[]}', expires_at = ?3 {mysql , server = ?1} where a in {list ?2} and b in {list ?} and c in {list ?}`
	args := []any{"s", idList{7, 8}, instant{micros: 5}, keyList{"x", "y"}, idList(nil)}
	for kind, want := range map[outrider.Dialect]struct {
		query string
		args  []any
	}{
		outrider.SQLite: {
			`update outbox_leases set open = '{"open":[]}', expires_at = ?3  where a in (select value from json_each(?2))` +
				` and b in (select value from json_each(?)) and c in (select value from json_each(?))`,
			[]any{"s", "[7,8]", int64(5), `["x","y"]`, "[]"},
		},
		outrider.MySQL: {
			`update outbox_stream_leases set open = '{"open":[]}', expires_at = 5 , server = ? where a in (7,8) and b in (?,?) and c in (null)`,
			[]any{"s", "x", "y"},
		},
	} {
		gotQuery, gotArgs := (&dialect{kind}).bind(query, args)
		if gotQuery != want.query || !reflect.DeepEqual(gotArgs, want.args) {
			t.Errorf("%v:\n got %s %v\nwant %s %v", kind, gotQuery, gotArgs, want.query, want.args)
		}
	}
}
