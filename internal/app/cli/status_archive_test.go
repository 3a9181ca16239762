package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// The configuration accepts some endpoints that the S3 client refuses before it connects.
func TestInspectionWorksWithoutTheArchive(t *testing.T) {
	t.Parallel()
	file := archiveConfig(t, "sqlite", "sqlite:"+filepath.Join(t.TempDir(), "shop.db"),
		`{s3: {endpoint: "http://_archive.invalid", region: r, bucket: events, access_key_id: test-key, secret_access_key: test-secret}}`)
	for _, command := range [][]string{{"status"}, {"list"}, {"show", "17"}} {
		got := call(t, &fakeStore{relays: true}, append(command, "-c", file)...)
		if !strings.Contains(got, "--- exit 0") || !strings.Contains(got, "cannot open the archive") {
			t.Errorf("want success and a warning, got:\n%s", got)
		}
	}
	got := call(t, &fakeStore{relays: true}, "replay", "--where", "id=17", "--dry-run", "-c", file)
	if !strings.Contains(got, "--- exit 1") || !strings.Contains(got, "domain name standards") {
		t.Errorf("want the archive's error, got:\n%s", got)
	}
}
