package mystore_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testdb.Reusing(m))
}
