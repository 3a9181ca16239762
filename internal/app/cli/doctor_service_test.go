package cli

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

func serviceOfFile(t *testing.T, file string) *drivers.Service {
	t.Helper()
	c, err := alldrivers.Link(config.Load(file))
	if err != nil {
		t.Fatal(err)
	}
	s, err := drivers.OpenService(t.Context(), c, c.Sources[0], slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestRetentionReport(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "postgres")
	file := r.config(t, `published: 1h, ARCHIVE, blackouts: [{days: [sat-sun], from: "09:00", to: "18:00", zone: UTC}]`)
	s := serviceOfFile(t, file)
	status, err := s.RetentionStatus(t.Context(), ops.RetentionRequest{})
	if err != nil || status.Job != nil || status.Partitions[0].Bytes == 0 ||
		status.Policy.PublishedSeconds != 3600 || status.Policy.Blackouts[0] != "Sat,Sun 09:00-18:00 UTC" {
		t.Errorf("%+v, %+v, %v", status, status.Policy, err)
	}
	var want, got []string
	for i := range 3 {
		want = append(want, archivePayload(t, file, []byte{byte(i)}))
	}
	for req, more := (ops.ArchivesRequest{Limit: 2}), true; more; {
		page, err := s.Archives(t.Context(), req)
		if err != nil || page.Total != 3 || page.Archives[0].Events != 1 {
			t.Fatalf("%+v, %v", page, err)
		}
		for _, a := range page.Archives {
			got = slices.Insert(got, 0, a.Name)
		}
		req.Before, more = page.Next, page.Next != ""
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	r.allowRetention(t)
	r.publish(t, 1)
	r.exec(t, r.names.Replace("revoke delete on outbox_events from shop_relay"))
	file = r.config(t, "published: 1s")
	wantFailure(t, exitFailed, "denied", "cleanup", "run", "-c", file)
	wantFindings(t, "cleanup-failed", "--db", r.owner)
}

func TestDoctorHeadroom(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "mysql")
	r.migrate(t, "rows")
	end := time.Now().UTC().Add(2 * time.Hour)
	r.exec(t, `create table timed (id bigint, payload text, status varchar(20), created_at datetime, primary key (id, created_at))
		partition by range columns (created_at) (partition p1 values less than ('`+end.Format(time.DateTime)+`'))`)
	file := r.ownerConfig(t, "table: {name: timed, payload: payload, created_at: created_at, status: {}}")
	wantFindings(t, "partitions-low partitions-unmanaged", "-c", file)
	status, err := serviceOfFile(t, file).RetentionStatus(t.Context(), ops.RetentionRequest{})
	if p := status.Partitions; err != nil || status.Policy != nil || len(p) != 1 || p[0].To != end.Format(time.RFC3339) {
		t.Errorf("%+v, %v", status, err)
	}
}

func TestDoctorOutage(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	enqueue(t, r.owner, 20)
	file := writeConfig(t, fmt.Sprintf(`
listen: 127.0.0.1:0
metrics: {sample_every: 1s}
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
- {name: hook, http: {allow: [127.0.0.1/32]}, to: %q, from: earliest, breaker: {unknowns: 1}}
- {name: late, log: {}}`, strings.TrimPrefix(r.owner, "sqlite:"), server.URL))
	defer startRetentionRelay(t, file).stop(t)
	testkit.Until(t, "the breaker is reported", func() bool { return strings.Contains(fmt.Sprint(doctorFindings(t, "--db", r.owner)), "breaker-open") })
	mustRun(t, "pause", "late", "--reason", "maintenance", "-c", file)
	wantFindings(t, "destination-paused", "-c", file)
}

func TestDoctorByServer(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	address := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
	file := r.ownerConfig(t, fmt.Sprintf("retention: {published: 7d, archive: {dir: archive}}\nadmin: {listen: %q}", address))
	name := archivePayload(t, file, []byte("{}"))
	defer startRetentionRelay(t, file).stop(t)
	server := "--server=http://" + address
	testkit.Until(t, "the archive is listed", func() bool {
		_, out, _ := runWithInput(t, "", "archive", "list", server)
		return strings.Contains(out, name)
	})
	mustRun(t, "cleanup", "pause", "--reason", "maintenance", server)
	wantFindings(t, "cleanup-paused -test-publish-failed", "--test-publish", "orders", "--test-type", "OrderPlaced", server)
	mustRun(t, "cleanup", "resume", server)
	if jobs := cleanupJSON(t, "history", server).Jobs; len(jobs) != 1 || jobs[0].Paused {
		t.Errorf("%+v", jobs)
	}
}
