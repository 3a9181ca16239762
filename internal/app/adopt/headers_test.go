package adopt

import (
	"strings"
	"testing"
)

func TestHeadersKeepTheirNamesOrAreReported(t *testing.T) {
	t.Parallel()
	const trace = "00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01"
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		db, dialect := open(t, kind)
		r := inferScript(t, db, dialect, "create table t (id int primary key, payload text, traceparent text, tracestate text, sent_at timestamp null); "+
			"insert into t values (1, '{}', '"+trace+"', 'a=b', null)")
		answerAll(t, r, nil)
		rec := previewRecords(t, db, dialect, r.Table)[0]
		if rec.Traceparent != trace || len(rec.Headers) != 1 || rec.Headers["tracestate"] != "a=b" || strings.Contains(strings.Join(r.Notes, " "), "arrives as") {
			t.Errorf("%s: record %+v, notes %q", kind, rec, r.Notes)
		}
		if err := r.Answer("header_columns", "[traceparent, type=tracestate]"); err != nil {
			t.Fatal(err)
		}
		if rec = previewRecords(t, db, dialect, r.Table)[0]; rec.Traceparent != "" || rec.Headers["traceparent"] != trace {
			t.Errorf("%s: a plain column yields %+v", kind, rec)
		}
		const want = "a header named traceparent arrives as header.traceparent; a header named type arrives as header.type"
		if !strings.Contains(strings.Join(r.Notes, " "), want) {
			t.Errorf("%s: notes %q", kind, r.Notes)
		}
	}
}
