package cli

import (
	"context"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// asProgram makes the test binary the program itself, for tests of processes.
const asProgram = "OUTRIDER_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	// The caller's own settings would change the output of commands.
	for _, name := range []string{"OUTRIDER_DB", "OUTRIDER_CONFIG", "OUTRIDER_SERVER", "OUTRIDER_TOKEN", "OUTRIDER_TOKEN_FILE"} {
		if err := os.Unsetenv(name); err != nil {
			panic(err)
		}
	}
	if err := os.Setenv("OUTRIDER_ACTOR", "oncall"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// The exit codes are released, so the tests do not take them from the program.
const (
	exitOK, exitFailed, exitUsage                  = 0, 1, 2
	exitPartial, exitRefused, exitAwaitingApproval = 3, 4, 5
	exitMigrate, exitDrift                         = 3, 4
)
