package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	verifiedTable = `create table orders_out (id varchar(36) primary key, order_id varchar(20), customer varchar(20), kind varchar(20), body text,
		status varchar(20), saga varchar(20), tries int not null default 0, deadline TIME_TYPE null, created_at TIME_TYPE null, sent_at TIME_TYPE null)`
	verifiedMapping = `name: orders_out, key: order_id, payload: body, created_at: created_at` + statusMapping
	statusMapping   = `, published_at: sent_at, status: {pending: NEW, published: SENT}`
	markSent        = `update orders_out set status = 'SENT', sent_at = NOW`
)

// verifyCase is a publisher, a mapping, and the findings that their comparison must have.
type verifyCase struct {
	name string
	// mapping is added to verifiedMapping, after replace has been applied to that.
	mapping string
	replace []string
	// where and finish are the publisher's condition and statement.
	where, finish string
	// fast publishers finish most rows before anyone can read them.
	fast bool
	// edit changes a message, and enables Kafka.
	edit func(r *kgo.Record, customer string)
	// source is added to the source, and config to the configuration file.
	source, config string
	// want has "NAME KEY VALUE" for each difference, and note is a part of a note.
	want []string
	note string
	// sends restricts the finished rows that have a message. match is that of the destination.
	sends, match string
	// oneKey gives all rows the same key, and distinct creation times.
	oneKey bool
	// staysOpen means that the mapping does not recognize a finished row.
	staysOpen bool
	// timeType replaces the usual type of times. clock is the offset of the application's zone.
	timeType string
	clock    time.Duration
}

// oldSystem is an application and the publisher that Outrider replaces.
type oldSystem struct {
	*adoption
	verifyCase
	kind, topic string
	producer    *kgo.Client
	inserted    int
}

func newOldSystem(t *testing.T, kind string, c verifyCase) *oldSystem {
	t.Helper()
	timeType := map[string]string{"postgres": "timestamp", "mysql": "datetime(6)", "sqlite": "datetime"}[kind]
	s := &oldSystem{adoption: newAdoption(t, kind, "orders_out", strings.ReplaceAll(verifiedTable, "TIME_TYPE", cmp.Or(c.timeType, timeType))), verifyCase: c, kind: kind}
	if c.edit == nil {
		return s
	}
	var err error
	s.topic = "verify-" + rand.Text()
	if s.producer, err = kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(t)), kgo.ProducerLinger(0), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1)); err != nil {
		t.Fatal(err)
	}
	admin, topics := kadm.NewClient(s.producer), []string{s.topic, s.topic + "-other"}
	t.Cleanup(func() {
		_, _ = admin.DeleteTopics(context.Background(), topics...) // the server is temporary
		s.producer.Close()
	})
	if _, err := admin.CreateTopics(t.Context(), 2, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the topics have leaders", func() bool {
		ends, err := admin.ListEndOffsets(t.Context(), topics...)
		return err == nil && ends.Error() == nil && len(ends) == len(topics)
	})
	return s
}

func (s *oldSystem) configFile(t *testing.T, dsn string) string {
	t.Helper()
	source, destination := fmt.Sprintf("%s: {dsn: %q}", s.kind, dsn), "log: {}"
	if s.kind == "sqlite" {
		source = fmt.Sprintf("sqlite: {path: %q}", strings.TrimPrefix(dsn, "sqlite:"))
	}
	if s.producer != nil {
		destination = fmt.Sprintf("kafka: {brokers: [%q]}, to: %s", testdb.Kafka(t), s.topic)
	}
	if s.match != "" {
		destination += fmt.Sprintf(", match: %q", s.match)
	}
	return writeConfig(t, fmt.Sprintf("sources: [{name: shop, %s, table: {%s}}]\ndestinations: [{name: events, from: earliest, %s}]\n%s\n",
		source+s.source, strings.NewReplacer(s.replace...).Replace(verifiedMapping)+s.mapping, destination, s.config))
}

func (s *oldSystem) sql(text string) string {
	at := func(offset time.Duration) string {
		return "'" + time.Now().UTC().Add(s.clock+offset).Format("2006-01-02 15:04:05.000") + "'"
	}
	return strings.NewReplacer("NOW", at(0), "SEOUL", at(9*time.Hour), "PAST", at(-time.Hour), "FUTURE", at(time.Hour)).Replace(text)
}

// insert adds rows with random IDs. Every fourth is of the kind audit, and every fifth has expired.
func (s *oldSystem) insert(count int) error {
	var rows []string
	for range count {
		s.inserted++
		n, id, kind, deadline := s.inserted, strings.ToLower(rand.Text()), "order", "FUTURE"
		if n%4 == 0 {
			kind = "audit"
		}
		if n%5 == 0 {
			deadline = "PAST"
		}
		key, created := n, "NOW"
		if s.oneKey {
			key, created = 0, fmt.Sprintf("timestamp NOW + interval '%d microseconds'", n)
		}
		rows = append(rows, fmt.Sprintf(`('%s', 'o%d', 'c%d', '%s', '{"ref":"%s","card":"secret-%d"}', 'NEW', 'CREATED', %s, %s)`, id, key, n, kind, id, n, deadline, created))
	}
	_, err := s.db.Exec(s.sql(`insert into orders_out (id, order_id, customer, kind, body, status, saga, deadline, created_at) values ` + strings.Join(rows, ", ")))
	return err
}

// publish sends and finishes the pending rows.
func (s *oldSystem) publish() error {
	where := ` where status = 'NEW' and ` + cmp.Or(s.where, `1 = 1`)
	if s.producer != nil {
		rows, err := s.db.Query(s.sql(`select order_id, customer, body from orders_out` + where + ` and ` + cmp.Or(s.sends, `1 = 1`) + ` order by created_at`))
		if err != nil {
			return err
		}
		var records []*kgo.Record
		for rows.Next() {
			r, customer := &kgo.Record{Topic: s.topic}, ""
			if err := rows.Scan(&r.Key, &customer, &r.Value); err != nil {
				return err
			}
			s.edit(r, customer)
			records = append(records, r)
		}
		if err := cmp.Or(rows.Err(), s.producer.ProduceSync(context.Background(), records...).FirstErr()); err != nil {
			return err
		}
	}
	_, err := s.db.Exec(s.sql(cmp.Or(s.finish, markSent) + where))
	return err
}

// run inserts and publishes rows until the test ends or stop is called.
func (s *oldSystem) run(t *testing.T) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for round := 1; ctx.Err() == nil; round++ {
			pause, err := 150*time.Millisecond, s.insert(7)
			if !s.fast || round%5 == 0 {
				ctxtime.Sleep(ctx, pause)
				pause = 0
			}
			if err = cmp.Or(err, s.publish()); err != nil {
				t.Error(err)
				return
			}
			ctxtime.Sleep(ctx, pause)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func runVerify(t *testing.T, file string, flags ...string) (code int, out string) {
	t.Helper()
	var stdout, stderr strings.Builder
	code = Run(t.Context(), append([]string{"adopt", "--verify", "-c", file}, flags...), strings.NewReader(""), &stdout, &stderr)
	if !strings.Contains(stderr.String(), "Watching orders_out") || stdout.Len() == 0 {
		t.Fatalf("exit %d: %s%s", code, &stdout, &stderr)
	}
	return code, stdout.String()
}

func (c verifyCase) check(t *testing.T, kind string) {
	t.Helper()
	patience := "--patience=1m"
	if c.where != "" || c.staysOpen {
		testkit.Timed(t, "rows stay open for longer than --patience")
		patience = "--patience=3s"
	}
	s := newOldSystem(t, kind, c)
	stop := s.run(t)
	// A deleting publisher can remove a row before it is read.
	ignore := fmt.Sprint("--ignore-unexplained=", strings.HasPrefix(c.finish, "delete"))
	code, out := runVerify(t, s.configFile(t, s.dsn), "--rows=40", patience, ignore, "--output=json")
	stop()
	var r verify.Report
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range r.Differences {
		got = append(got, strings.TrimSpace(f.Name+" "+f.Key+" "+strings.ReplaceAll(f.Value, cmp.Or(s.topic, "TOPIC"), "TOPIC")))
	}
	slices.Sort(got)
	agreed := len(c.want) == 0
	if !slices.Equal(got, c.want) || agreed != (code == exitOK) || agreed && c.edit != nil && r.Counts.Messages == 0 {
		t.Errorf("exit %d with %q, want %q:\n%s", code, got, c.want, out)
	}
	if !strings.Contains(strings.Join(r.Notes, " "), c.note) || c.oneKey && r.Counts.Ordered == 0 {
		t.Errorf("want the note %q, and an order that was compared if there is one key:\n%s", c.note, out)
	}
	if c.config != "" && strings.Contains(out, "secret-") {
		t.Errorf("a masked field is shown:\n%s", out)
	}
}

func TestVerifyRows(t *testing.T) {
	t.Parallel()
	const selective = `kind = 'order' and deadline > NOW`
	const seoulTimestamps = `, timestamp_zone: {zone: Asia/Seoul, columns: [created_at, sent_at]}`
	everything := verifyCase{name: "agreement", where: selective, finish: markSent + `, saga = 'STARTED'`,
		mapping: `, where: "kind = 'order' and saga = 'CREATED'", expires_at: deadline, on_delivery: {saga: STARTED}`}
	for _, c := range []struct {
		kinds string
		verifyCase
	}{
		{"postgres mysql sqlite", everything},
		{"postgres mysql", verifyCase{name: "missing filters", where: selective, fast: true,
			want: []string{"passed-over table.expires_at deadline", `passed-over table.where "kind = 'order'"`}}},
		{"postgres mysql", verifyCase{name: "narrow filters", finish: everything.finish, mapping: everything.mapping, fast: true,
			want: []string{"not-selected table.expires_at", "not-selected table.where"}}},
		{"postgres mysql", verifyCase{name: "columns", finish: `update orders_out set status = 'SENT', sent_at = SEOUL, saga = 'STARTED', tries = tries + 1`,
			want: []string{"column table.on_delivery {saga: STARTED}", `column table.on_delivery {tries: {sql: "tries + 1"}}`, `zone table.zone "+09:00"`}}},
		{"postgres", verifyCase{name: "wrong on_delivery", finish: markSent + `, saga = 'RUNNING'`, mapping: `, on_delivery: {saga: STARTED}, version: tries`,
			want: []string{"column table.on_delivery {saga: RUNNING}", "column table.version"}}},
		{"mysql", verifyCase{name: "deletes", finish: `delete from orders_out`, want: []string{"deleted table.delivered delete"}}},
		{"postgres", verifyCase{name: "both delete", finish: `delete from orders_out`, mapping: `, delivered: delete`}},
		{"postgres", verifyCase{name: "creation zone", replace: []string{"published_at: sent_at", `zone: "-05:00"`}, finish: `update orders_out set status = 'SENT'`,
			want: []string{`zone table.zone "+00:00"`}}},
		{"mysql", verifyCase{name: "TIMESTAMP in the west", timeType: "timestamp(6)", clock: -5 * time.Hour,
			want: []string{`zone table.timestamp_zone {zone: "-05:00", columns: [created_at, sent_at]}`}}},
		{"mysql", verifyCase{name: "one TIMESTAMP in the east", timeType: "timestamp(6)", finish: `update orders_out set status = 'SENT', sent_at = SEOUL`,
			want: []string{`zone table.timestamp_zone {zone: "+09:00", columns: [sent_at]}`}}},
		{"mysql", verifyCase{name: "stated TIMESTAMP zone", timeType: "timestamp(6)", clock: 9 * time.Hour, mapping: seoulTimestamps}},
		{"mysql", verifyCase{name: "needless TIMESTAMP zone", timeType: "timestamp(6)", mapping: seoulTimestamps, want: []string{"zone table.timestamp_zone (none)"}}},
		{"mysql", verifyCase{name: "creation in another zone", mapping: `, zone: "+09:00"`, finish: `update orders_out set status = 'SENT', sent_at = SEOUL`, want: []string{"zone table.created_at"}}},
		{"postgres", verifyCase{name: "claims in the west", replace: []string{"published_at: sent_at", "claimed_at: sent_at", "created_at: created_at", "type: kind", "pending: NEW", "pending: NEW, publishing: BUSY"},
			clock: -210 * time.Minute, want: []string{`zone table.zone "-03:30"`}}},
		{"postgres", verifyCase{name: "failing expression", replace: []string{"key: order_id", `key: {sql: "1 / (kind = 'order')::int"}`}, want: []string{"unreadable table.key"}}},
		// One row in 28 fails. On a busy machine, more would arrive faster than the search finds them.
		{"postgres", verifyCase{name: "failing condition", mapping: `, where: "1 / (mod(substr(customer, 2)::int, 28) > 0)::int = 1 and id <> ''"`, want: []string{"unreadable table.where"}}},
		{"postgres", verifyCase{name: "marks", mapping: `, delivered: delete`, want: []string{"marked table.delivered mark"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			onKinds(t, testkit.Variants(t, strings.Fields(c.kinds)...), c.check)
		})
	}
}

func TestVerifyMessages(t *testing.T) {
	t.Parallel()
	unchanged := func(*kgo.Record, string) {}
	for i, c := range []verifyCase{
		{name: "agreement", edit: unchanged, fast: true},
		{name: "expression", edit: func(r *kgo.Record, customer string) { r.Key = []byte("k" + customer) }, replace: []string{"key: order_id", `key: {sql: "concat('k', customer)"}`}},
		{name: "capture", edit: unchanged, source: ", capture: trigger", finish: `delete from orders_out`, replace: []string{statusMapping, ""}},
		{name: "deleting", edit: unchanged, finish: `delete from orders_out`, mapping: `, delivered: delete`},
		{name: "key", edit: func(r *kgo.Record, customer string) { r.Key = []byte(customer) }, want: []string{"key table.key customer"}},
		{name: "body", edit: func(r *kgo.Record, _ string) { r.Value = append(r.Value[:len(r.Value)-1], `,"v":2}`...) },
			config: `admin: {mask: {fields: [card]}, tokens: [{name: ops, role: viewer, hash: "sha256:` + strings.Repeat("1", 64) + `"}]}`, want: []string{"body table.payload"}},
		{name: "topic", edit: func(r *kgo.Record, _ string) { r.Topic += "-other" }, want: []string{"target to TOPIC-other"}},
		{name: "narrow filter", edit: unchanged, mapping: `, where: "kind = 'order'"`, fast: true, want: []string{"not-selected table.where"}},
		{name: "missing filter", edit: unchanged, where: `kind = 'order'`, want: []string{`passed-over table.where "kind = 'order'"`}},
		{name: "published value", edit: unchanged, staysOpen: true, replace: []string{"SENT", "DONE"}, want: []string{"delivery-mark table.status.published SENT"}},
		{name: "unmapped status", edit: unchanged, staysOpen: true, replace: []string{statusMapping, ""},
			want: []string{"delivery-mark table.status"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.check(t, []string{"postgres", "mysql"}[i%2])
		})
	}
}

func TestVerifyOrderAndUnsentRows(t *testing.T) {
	t.Parallel()
	const orders = `kind = 'order'`
	for _, c := range []verifyCase{
		{name: "same order", oneKey: true, mapping: `, order: [created_at]`},
		{name: "random order", oneKey: true, mapping: `, order: [id]`, want: []string{"order table.order [created_at]"}},
		{name: "left to another program", sends: orders, mapping: `, where: "` + orders + `"`, note: "another program must continue to process them"},
		{name: "finished unsent", sends: orders, mapping: `, header_columns: [kind]`, match: "header.kind:order", note: "would finish rows without sending them"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.edit = func(*kgo.Record, string) {}
			c.check(t, "postgres")
		})
	}
}

func TestVerifyUnexplainedMessages(t *testing.T) {
	t.Parallel()
	var s *oldSystem
	s = newOldSystem(t, "postgres", verifyCase{edit: func(r *kgo.Record, customer string) {
		s.producer.Produce(context.Background(), &kgo.Record{Topic: r.Topic, Key: r.Key, Value: []byte("follow-up for " + customer)}, nil)
	}})
	s.run(t)
	file, flags := s.configFile(t, s.dsn), []string{"--rows=100", "--patience=1m"}
	if code, out := runVerify(t, file, flags...); code != exitFailed || !strings.Contains(out, "follow-up for") || strings.Contains(out, "DIFFERENCE") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	if code, out := runVerify(t, file, append(flags, "--ignore-unexplained")...); code != exitOK || !strings.Contains(out, "agree. Not compared: ") {
		t.Errorf("exit %d:\n%s", code, out)
	}
}

func TestVerifyNeedsOnlySelect(t *testing.T) {
	t.Parallel()
	s := newOldSystem(t, "postgres", verifyCase{})
	role := "verify_" + strings.ToLower(rand.Text())
	s.exec(t, `create role `+role+` login password 'reader'; alter role `+role+` set default_transaction_read_only = on;
		grant select (id, order_id, body, status, created_at, sent_at) on orders_out to `+role)
	t.Cleanup(func() { s.exec(t, `drop owned by `+role+`; drop role `+role) })
	dsn, err := url.Parse(s.dsn)
	if err != nil {
		t.Fatal(err)
	}
	dsn.User = url.UserPassword(role, "reader")
	s.run(t)
	code, out := runVerify(t, s.configFile(t, dsn.String()), "--rows=10")
	if code != exitOK || !strings.Contains(out, "Messages were not compared") || !strings.Contains(out, "customer, kind") {
		t.Errorf("exit %d:\n%s", code, out)
	}
}

func TestVerifyWithoutPublisher(t *testing.T) {
	t.Parallel()
	s := newOldSystem(t, "mysql", verifyCase{})
	if err := s.insert(5); err != nil {
		t.Fatal(err)
	}
	s.exec(t, "update orders_out set status = '\x1b[2J' where order_id = 'o1'")
	const state = `select concat((select count(*) from information_schema.tables where table_schema = database()), group_concat(status, sent_at is null order by id)) from orders_out`
	before := s.value(t, state)
	p := start(t, "adopt", "--verify", "-c", s.configFile(t, s.dsn))
	testkit.Until(t, "the watch has begun", func() bool { return strings.Contains(p.said(), "Watching") })
	p.signal(t, os.Interrupt)
	if code := p.end(t); code != exitFailed {
		t.Errorf("exit %d after Ctrl-C:\n%s", code, p.said())
	}
	code, out := runVerify(t, s.configFile(t, s.dsn), "--duration=1ms", "--patience=1ms")
	if code != exitFailed || !strings.Contains(out, "no row was finished") || !strings.Contains(out, "[2J") || strings.ContainsAny(out, "\x1b") || strings.Contains(out, "DIFFERENCE") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	if after := s.value(t, state); after != before {
		t.Errorf("the database changed from %q to %q", before, after)
	}
}

func TestVerifyNoticesRelay(t *testing.T) {
	t.Parallel()
	s := newOldSystem(t, "postgres", verifyCase{where: `1 = 0`, mapping: `, order: [created_at, id]`, config: `listen: "off"`})
	file := s.configFile(t, s.dsn)
	mustRun(t, "migrate", "up", "-c", file)
	relay := start(t, "run", "-c", file)
	go func() {
		for range relay.lines { // the log destination's output
		}
	}()
	s.run(t)
	testkit.Until(t, "the relay delivers", func() bool { return s.value(t, `select count(sent_at) from orders_out`) != "0" })
	if code, out := runVerify(t, file, "--rows=5", "--duration=1s"); code != exitFailed || !strings.Contains(out, "Outrider itself") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	relay.signal(t, os.Interrupt)
	relay.end(t)
}

func TestVerifyUsage(t *testing.T) {
	t.Parallel()
	s := newOldSystem(t, "sqlite", verifyCase{})
	file := " -c " + s.configFile(t, s.dsn)
	for flags, want := range map[string]string{
		"--verify --db " + s.dsn: "table mapping", "--verify --preview" + file: "cannot be used", "--table t --rows 5" + file: "requires --verify", file: "--table",
		"--verify --rows 0" + file: "between", "--verify --table other" + file: "not other", "--verify --destination x" + file: "no destination named",
	} {
		var out strings.Builder
		if code := Run(t.Context(), append([]string{"adopt"}, strings.Fields(flags)...), strings.NewReader(""), &out, &out); code != exitUsage || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit %d: %s", flags, code, &out)
		}
	}
}
