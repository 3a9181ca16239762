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
		path, settings string
		want           []string
	}{
		{"/valid", "endpoint_schedules: true", nil},
		{"/valid", "", nil},
		{"/valid", "types: [B]", nil},
		{"/cors", "", nil},
		{"/cors-headers", "", []string{"endpoint-schedules-unread "}},
		{"/cors", "endpoint_schedules: true", []string{"endpoint-schedules-unread "}},
		{"/cors/{type}", "endpoint_schedules: true, types: [A]", []string{"endpoint-schedules-unread "}},
		{"/off", "", nil},
		{"/by/{type}", "types: [A, B]", nil},
		{"/invalid", "", []string{"endpoint-schedule-invalid A"}},
		{"/twice", "endpoint_schedules: true", []string{"endpoint-schedule-invalid "}},
	} {
		path := filepath.Join(t.TempDir(), "shop.db")
		db, err := sql.Open("sqlite", path)
		must(err)
		_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Tasks})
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
