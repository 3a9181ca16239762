package cloud_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/cloud"
)

// enabled lets the test run repeatedly, because Enable cannot be undone.
var enabled bool

func TestEnable(t *testing.T) {
	t.Parallel()
	sts := httptest.NewServer(http.NotFoundHandler())
	defer sts.Close()
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	if err := os.WriteFile(file, []byte(patient.YAML(fmt.Sprintf(`
sources:
  - name: shop
    postgres:
      dsn: postgres://app@%s/shop?sslmode=require
      aws:
        access_key_id: AKIDTEST
        secret_access_key: test-key
        region: eu-west-1
        assume_role: {arn: "arn:aws:iam::123456789012:role/relay", endpoint: "%s"}
destinations: [{name: orders, log: {}}]`, sts.Listener.Addr(), sts.URL))), 0o600); err != nil {
		t.Fatal(err)
	}
	if !enabled {
		if _, err := service.New(t.Context(), service.Config{File: file}); !strings.Contains(fmt.Sprint(err, outrider.Hint(err)), "call cloud.Enable") {
			t.Errorf("before Enable: %v", err)
		}
	}
	cloud.Enable()
	enabled = true
	if _, err := service.New(t.Context(), service.Config{File: file}); !errors.Is(err, secret.ErrUnavailable) || !strings.Contains(err.Error(), "role/relay") {
		t.Errorf("after Enable: got %v, want the failure of STS", err)
	}
}
