package combined

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// asProgram is the variable that makes the test binary act as outrider.
const asProgram = "OUTRIDER_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(cli.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	if os.Getenv(faults.EnvDelay) == "" {
		if err := os.Setenv(faults.EnvDelay, testkit.Form("2ms", "0")); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// Kinds of source. Each has a configuration file in testdata.
const (
	native         = "native"
	adopted        = "adopted"
	logCapture     = "log-capture"
	triggerCapture = "trigger-capture"
	tasks          = "tasks"
)

// variant selects a configuration file, and the parts of it that depend on the database.
type variant struct {
	Kind, Dialect string
	// Archive is s3, table, or the format of a directory.
	Archive string
	// Copies are the destinations besides the webhook.
	Copies []string
	// Schema is the source's schema setting.
	Schema string
}

// variants all run in the full form. The short form runs the scenario once on each kind of source:
// TestSchemaSetting has trigger capture, and TestScenario has the others.
var variants = []variant{
	{native, "postgres", "s3", []string{"file", "kafka", "msk", "rabbitmq", "nats", "redis", "sqs", "sns", "pubsub"}, ""},
	{native, "mysql", "table", nil, ""},
	{native, "sqlite", "jsonl", []string{"file"}, ""},
	{adopted, "postgres", "parquet", nil, ""},
	{adopted, "mysql", "jsonl", nil, ""},
	{logCapture, "postgres", "jsonl", []string{"debezium"}, ""},
	{triggerCapture, "postgres", "table", []string{"file"}, ""},
	{triggerCapture, "mysql", "parquet", nil, ""},
	{tasks, "postgres", "jsonl", nil, ""},
	{tasks, "mysql", "table", nil, ""},
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitPause repeats a pause command until the running process confirms it, and returns the last output.
// The command waits only five seconds for that, and then succeeds with a warning.
func awaitPause(t *testing.T, pause func() string) (output string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		if output = pause(); !strings.Contains(output, "\nconfirmed by ") || strings.Contains(output, "warning: relay ") {
			return errors.New(output)
		}
		return nil
	})
	return output
}
