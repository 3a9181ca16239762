//go:build linux

package failover

import (
	"flag"
	"io"
	"log"
	"os"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
)

var patience = flag.Duration("patience", 2*time.Minute, "the longest wait for a condition")

// workDir holds the servers that tests share.
var workDir string

func TestMain(m *testing.M) {
	var err error
	if workDir, err = os.MkdirTemp("", "outrider-failover-"); err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(workDir) }()
	for _, pool := range mysqlPools {
		defer pool.close()
	}
	_ = mysql.SetLogger(log.New(io.Discard, "", 0)) // fails only for nil
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats attempt until it returns nil, and fails the test with its last error otherwise.
func await(t *testing.T, attempt func() error) {
	t.Helper()
	for start := time.Now(); ; time.Sleep(50*time.Millisecond + time.Since(start)/10) {
		err := attempt()
		if err == nil {
			return
		}
		if time.Since(start) > *patience {
			t.Fatalf("after %v: %v", *patience, err)
		}
	}
}
