package mystore_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestStreamContinuesAfterItsIndexesAreRenamed(t *testing.T) {
	t.Parallel()
	db := makeStreamDB(t, testdb.MySQL(t))
	o := db.own(t, db.openStream(t, mystore.Config{}))
	var renames string
	o.check(db.QueryRow(`select group_concat(distinct 'alter table ', table_name, ' rename index ', index_name, ' to x', index_name)
		from information_schema.statistics where table_schema = database() and index_name <> 'PRIMARY'`).Scan(&renames))
	for rename := range strings.SplitSeq(renames, ",") {
		_, err := db.Exec(rename)
		o.check(err)
	}
	o.insert("a1")
	o.settle(o.expect(store.Fresh, "a1"), store.Waiting)
	o.insert("a2", "b1")
	o.settle(o.expect(store.Fresh, "b1"))
	o.settle(o.expect(store.Due, "a1 a2"))
	o.expectNothing()
}
