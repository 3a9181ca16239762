//go:build linux

package debezium

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var update = flag.Bool("update", false, "record Debezium's output in testdata")

func TestDebezium(t *testing.T) {
	cluster := capturetest.NewCluster(t, "max_replication_slots = 60", "max_wal_senders = 60", "max_connections = 400")
	worker := startConnect(t, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g")
	for _, s := range scenarios {
		if worker == nil && s.unrecorded {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			want := s.expected(t, cluster, worker)
			s.compare(t, s.records(t, cluster, func(p *pipeline) { p.startRelay() }), want)
		})
	}
	t.Run("columns", func(t *testing.T) {
		p := newPipeline(t, cluster, "")
		command := []string{"import", "debezium", "-", "--db", p.dsn}
		p.refused(`table "public.outbox" does not exist`, baseSettings, command...)
		p.Run(`create table outbox (id uuid, aggregatetype text, aggregateid numeric)`)
		p.refused(`table.field.event.key: column "aggregateid" (numeric)`, baseSettings, command...)
		p.refused(`has no column "payload"`, "\ufeff"+strings.ReplaceAll(baseSettings, "\n", "\r\n"), command...)
		p.Run(`create table events (id uuid, aggregatetype text, aggregateid text, payload json)`)
		if got := p.outrider(baseSettings+"table.include.list=public.*", command...); !strings.Contains(got, `name: "public.events"`) {
			t.Errorf("the table with a payload was not found:\n%s", got)
		}
	})
	if worker != nil {
		t.Run("switch-over", func(t *testing.T) {
			t.Parallel()
			testSwitchOver(t, cluster, worker)
		})
	}
}

// expected returns Debezium's records. With a worker, it also verifies the recording.
func (s scenario) expected(t *testing.T, cluster *capturetest.Cluster, worker *connect) []string {
	t.Helper()
	recording := func() []string { return strings.Split(strings.TrimSpace(readTestdata(t, s.name+".txt")), "\n\n") }
	if worker == nil {
		return recording()
	}
	live := s.records(t, cluster, worker.add)
	switch {
	case s.unrecorded:
	case *update:
		check(t, os.WriteFile(filepath.Join("testdata", s.name+".txt"), []byte(strings.Join(live, "\n\n")+"\n"), 0o644))
	case !slices.Equal(live, recording()):
		t.Error("the recording differs from Debezium's output; run make test-debezium ARGS=-update")
	}
	return live
}

// records returns what a sender makes of the table samples, sorted by ID. Every third row exists
// before the sender starts. The others are inserted, updated and deleted in one transaction.
func (s scenario) records(t *testing.T, cluster *capturetest.Cluster, startSender func(*pipeline)) []string {
	t.Helper()
	if s.isMySQL() {
		return s.mysqlRecords(t, testdb.MySQL(t), startSender)
	}
	p := newPipeline(t, cluster, s.properties)
	p.Run(readTestdata(t, s.table+".sql"), `create table outbox (like samples including all)`,
		`insert into outbox select * from samples where n % 3 = 0`)
	startSender(p)
	p.Run(`insert into outbox select * from samples where n % 3 <> 0; update outbox set n = -n; delete from outbox`)
	return p.collect(p.Text(`select count(*) from samples`))
}

// collect reads the records of a number of rows, and returns them sorted by ID.
func (p *pipeline) collect(total string) (records []string) {
	p.t.Helper()
	byID := map[string]string{}
	p.consume(func(r *kgo.Record) {
		id, text := header(r, "id"), p.describe(r)
		if first, ok := byID[id]; ok && first != text {
			p.t.Errorf("two records for one row:\n%s\n%s", first, text)
		}
		byID[id] = text
	}, func() bool { return strconv.Itoa(len(byID)) == total })
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		records = append(records, byID[id])
	}
	return records
}

// mergedItems appears in the schema of an array whose objects differ. Debezium merges them in
// the order of a hash set. The table payloads has cases in which that order does not matter.
const mergedItems = `],"optional":false`

func (s scenario) compare(t *testing.T, got, want []string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("Outrider sent %d records and Debezium %d", len(got), len(want))
	}
	arbitrary := 0
	for i := range want {
		switch {
		case got[i] == want[i]:
		case s.isMySQL() && knownDifferences.Replace(got[i]) == knownDifferences.Replace(want[i]):
		case s.table == "random" && strings.Contains(got[i]+want[i], mergedItems):
			arbitrary++
		default:
			t.Errorf("Outrider:\n%s\nDebezium:\n%s", got[i], want[i])
		}
	}
	t.Logf("compared %d records; %d differ where Debezium's result is arbitrary", len(want), arbitrary)
}

func readTestdata(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	check(t, err)
	return string(data)
}
