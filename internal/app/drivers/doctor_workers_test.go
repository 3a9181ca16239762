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
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

func TestDoctorProbesWorkers(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "shop.db")
	db, err := sql.Open("sqlite", path)
	must(err)
	defer db.Close()
	_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Tasks})
	must(err)
	_, err = db.Exec(`insert into outbox_tasks (task_type, status) values ('Mail', 'PENDING'), ('New', 'PENDING'), ('New', 'PENDING'), ('Retired', 'DONE')`)
	must(err)

	mux := http.NewServeMux()
	for pattern, status := range map[string]int{"OPTIONS /tasks": 200, "OPTIONS /by/Mail": 200, "OPTIONS /other-secret": 401, "POST /old": 204} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Outrider-Probe", "1")
			w.WriteHeader(status)
			fmt.Fprint(w, "Mail\n")
		})
	}
	server := httptest.NewServer(mux)
	defer server.Close()

	for _, test := range []struct {
		path, settings string
		want           []string
	}{
		{"/tasks", "", []string{"type-unserved New"}},
		{"/tasks", "types: [Mail]", nil},
		{"/wrong", "", []string{"endpoint-not-found "}},
		{"/other-secret", "", []string{"destination-unavailable "}},
		{"/old", "", []string{"probe-unanswered "}},
		{"/by/{type}", "types: [Mail]", nil},
		{"/by/{type}", "", []string{"endpoint-not-found "}},
	} {
		c, err := alldrivers.Link(config.Parse("outrider.yaml", fmt.Appendf(nil, "sources: [{name: s, sqlite: {path: %q}}]\nworkers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, %s}]",
			path, server.URL+test.path, test.settings), os.LookupEnv))
		must(err)
		var got []string
		must(WithDoctor(t.Context(), c, c.Sources[0].TaskTable(), slog.New(slog.DiscardHandler), func(d *ops.Doctor) error {
			report, err := d.Diagnose(t.Context(), ops.DoctorRequest{})
			for _, f := range report.Findings {
				if f.Destination == "w" || f.Code == "check-failed" {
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
