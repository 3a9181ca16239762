package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/retention"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/store"
)

func archiveConfig(t *testing.T, dialect, dsn, settings string) string {
	t.Helper()
	database := fmt.Sprintf("%s: {dsn: %q}", dialect, dsn)
	if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	return writeConfig(t, fmt.Sprintf(`
sources: [{name: shop, %s, retention: {published: 14d, archive: %s}}]
destinations: [{name: out, log: {}, from: earliest}]
`, database, settings))
}

// archivePayload writes an archive with one event, and returns its name.
func archivePayload(t *testing.T, file string, payload []byte) string {
	t.Helper()
	c, err := alldrivers.Link(config.Load(file))
	if err != nil {
		t.Fatal(err)
	}
	db, _, err := drivers.OpenExistingDB(c.Sources[0])
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	a, err := drivers.OpenArchive(c.Sources[0], c.Sources[0].Retention.Archive, db)
	if err != nil {
		t.Fatal(err)
	}
	name, err := a.Write(t.Context(), func(yield func(store.Retained) error) error {
		return yield(store.Retained{Record: outrider.Record{Row: "1\x1b[2J", Event: outrider.Event{ID: "a", Payload: payload}}})
	})
	if err != nil {
		t.Fatal(err)
	}
	return name
}

func TestArchiveCommandsWorkWithoutDatabase(t *testing.T) {
	t.Parallel()
	const payload = "é\x1b[2J\u009b"
	file := archiveConfig(t, "sqlite", "sqlite:missing.db", "{dir: archives, format: parquet}")
	first := archivePayload(t, file, []byte(payload))
	archivePayload(t, file, []byte(payload))

	listed, restored := mustRun(t, "archive", "list", "-c", file), mustRun(t, "archive", "restore", "--all", "-c", file)
	var event struct{ Payload string }
	if err := json.Unmarshal([]byte(restored), &event); err != nil || event.Payload != payload {
		t.Errorf("restore printed %q, want one event: %v", restored, err)
	}
	if !strings.Contains(listed, first) || strings.ContainsAny(listed+restored, "\x1b\u009b") {
		t.Errorf("output: %q", listed+restored)
	}

	if err := os.Truncate(filepath.Join(filepath.Dir(file), "archives", "shop", "parquet", first+".parquet"), 10); err != nil {
		t.Fatal(err)
	}
	var out, errs strings.Builder
	code := Run(t.Context(), []string{"archive", "verify", "-o", "json", "-c", file}, nil, &out, &errs)
	var report struct{ Archives []retention.ArchiveView }
	err := json.Unmarshal([]byte(out.String()), &report)
	if got := report.Archives; err != nil || code != exitFailed || len(got) != 2 || got[0].Error == "" || got[0].Verified || !got[1].Verified {
		t.Errorf("verify: exit %d, %v\n%s%s", code, err, &out, &errs)
	}
	for args, want := range map[string]int{
		"restore --all": exitFailed, "verify unknown": exitFailed, "verify --tasks": exitFailed, "list --tasks": exitOK,
		"restore": exitUsage, "restore --all " + first: exitUsage, "restore --all --table a.b": exitUsage,
	} {
		if code, said := tell(t, append(strings.Fields("archive "+args), "-c", file)...); code != want {
			t.Errorf("%s: exit %d, want %d: %s", args, code, want, said)
		}
	}
}

func TestArchiveRestoreUsesSeparateTable(t *testing.T) {
	t.Parallel()
	onManualDatabases(t, func(t *testing.T, dialect, dsn string) {
		mustRun(t, "migrate", "up", "--db", dsn)
		mustRun(t, "migrate", "up", "--set", "ops", "--db", dsn)
		file := archiveConfig(t, dialect, dsn, "{table: true}")
		for _, payload := range [][]byte{nil, {0, 0xff}, []byte(`🎉\`)} {
			archivePayload(t, file, payload)
		}
		if out := mustRun(t, "archive", "restore", "--all", "--table", "restored", "-o", "json", "-c", file); !strings.Contains(out, `"events": 3`) {
			t.Errorf("restore printed %s", out)
		}
		if code, said := tell(t, "archive", "restore", "--all", "--table", "outbox_events", "-c", file); code != exitFailed {
			t.Errorf("restore into the outbox: exit %d: %s", code, said)
		}
	})
}

func TestArchiveSettingsAreChecked(t *testing.T) {
	t.Parallel()
	for settings, key := range map[string]string{
		"{}":                             "retention.archive",
		"":                               "retention.archive",
		`{dir: ""}`:                      "retention.archive",
		"{dir: a, table: true}":          "retention.archive",
		"{table: true, format: parquet}": "archive.format",
		"{s3: {endpoint: no-scheme, region: r, bucket: b, access_key_id: i, secret_access_key: s}}": "s3.endpoint",
		"{s3: {region: eu-west-1, bucket: b, access_key_id: i, secret_access_key: s}}":              "s3.endpoint: is required",
		"{s3: {region: auto, bucket: b, aws: {profile: p}}}":                                        "s3.endpoint: is required",
		"{s3: {endpoint: 'http://127.0.0.1', region: r, bucket: b, access_key_id: i}}":              "s3: requires aws, or",
		"{s3: {region: eu-west-1, bucket: b, access_key_id: i, aws: {profile: p}}}":                 "s3.aws: cannot be combined",
		"{s3: {region: eu-west-1, bucket: b, aws: {session_token: t}}}":                             "s3.aws: requires",
		"{s3: {region: eu-west-1, bucket: b, aws: {profile: p}, encryption: kms}}":                  "s3.encryption",
		"{s3: {region: eu-west-1, bucket: b, aws: {profile: p}, kms_key_id: k}}":                    "s3.kms_key_id",
	} {
		if _, err := alldrivers.Link(config.Load(archiveConfig(t, "sqlite", "sqlite:shop.db", settings))); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("archive: %s: got %v, want an error at %s", settings, err, key)
		}
	}
}
