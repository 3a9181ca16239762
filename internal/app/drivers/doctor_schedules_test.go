package drivers

import (
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

func TestDoctorChecksSchedules(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	bodies := map[string]string{
		"/old":     "A\n",
		"/valid":   `{"schedules":[{"type":"A","cron":"@daily"}]}`,
		"/off":     `{"schedules":[{"type":"A","cron":"-"}]}`,
		"/invalid": `{"schedules":[{"type":"A","cron":"daily"}]}`,
		"/twice":   `{"schedules":[{"type":"A","every_seconds":1},{"type":"A","every_seconds":2}]}`,
		"/by/A":    `{"schedules":[{"type":"A","every_seconds":1},{"type":"B","every_seconds":1}]}`,
		"/by/B":    `{"schedules":[]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/cors") {
			w.Header().Set("Outrider-Probe", "1")
		}
		if r.URL.Path == "/cors-headers" {
			w.Header().Set("Access-Control-Allow-Origin", "*")
		}
		fmt.Fprint(w, bodies[r.URL.Path])
	}))
	defer server.Close()

	for _, test := range []struct {
		version        int
		path, settings string
		want           []string
	}{
		{1, "/old", "", nil},
		{1, "/old", "schedules: [{type: A, every: 1h}]", []string{"schedules-unavailable "}},
		{0, "/valid", "endpoint_schedules: true", nil},
		{0, "/valid", "", nil},
		{0, "/valid", "types: [B]", nil},
		{1, "/valid", "", []string{"schedules-unavailable "}},
		{1, "/valid", "endpoint_schedules: false", nil},
		{0, "/cors", "", nil},
		{0, "/cors-headers", "", []string{"endpoint-schedules-unread "}},
		{0, "/cors", "endpoint_schedules: true", []string{"endpoint-schedules-unread "}},
		{0, "/cors/{type}", "endpoint_schedules: true, types: [A]", []string{"endpoint-schedules-unread "}},
		{0, "/off", "", nil},
		{0, "/by/{type}", "types: [A, B]", nil},
		{0, "/invalid", "", []string{"endpoint-schedule-invalid A"}},
		{0, "/twice", "endpoint_schedules: true", []string{"endpoint-schedule-invalid "}},
	} {
		path := filepath.Join(t.TempDir(), "shop.db")
		db, err := sql.Open("sqlite", path)
		must(err)
		_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Tasks, To: test.version})
		must(err)
		must(db.Close())
		c, err := alldrivers.Link(config.Parse("outrider.yaml", fmt.Appendf(nil, "sources: [{name: s, sqlite: {path: %q}}]\nworkers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, %s}]",
			path, server.URL+test.path, test.settings), os.LookupEnv))
		must(err)
		var got []string
		must(WithDoctor(t.Context(), c, c.Sources[0].TaskTable(), slog.New(slog.DiscardHandler), func(d *ops.Doctor) error {
			report, err := d.Diagnose(t.Context(), ops.DoctorRequest{})
			for _, f := range report.Findings {
				if strings.Contains(f.Code, "schedule") || f.Code == "check-failed" {
					got = append(got, f.Code+" "+f.Type)
				}
			}
			return err
		}))
		if !slices.Equal(got, test.want) {
			t.Errorf("%s %s: got %q, want %q", test.path, test.settings, got, test.want)
		}
	}
}
