package cli

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"sync"
	"testing"
)

// environment is what a test's commands get in addition to the environment of the test process.
type environment struct {
	variables []string // NAME=value; a later entry overrides an earlier one
	dir       string
}

// environments maps the name of a running test to its environment.
var environments sync.Map

// environmentOf returns the environment of a test, or of its nearest parent that has one.
func environmentOf(t *testing.T) (env environment, found bool) {
	t.Helper()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if stored, ok := environments.Load(name); ok {
			return stored.(environment), true
		}
	}
	return environment{}, false
}

func changeEnvironment(t *testing.T, change func(*environment)) {
	t.Helper()
	env, _ := environmentOf(t)
	change(&env)
	if _, replaced := environments.Swap(t.Name(), env); !replaced {
		t.Cleanup(func() { environments.Delete(t.Name()) })
	}
}

// setenv sets a variable for the later commands of a test and its subtests. Unlike t.Setenv, it
// works in parallel tests, because those commands run as child processes.
func setenv(t *testing.T, name, value string) {
	t.Helper()
	changeEnvironment(t, func(e *environment) { e.variables = append(slices.Clip(e.variables), name+"="+value) })
}

// chdir is like setenv, for the working directory.
func chdir(t *testing.T, dir string) {
	t.Helper()
	changeEnvironment(t, func(e *environment) { e.dir = dir })
}

// childCommand returns a command that runs the program in the test's environment. A non-empty
// wrapper is a command, such as nohup, that starts the program.
func childCommand(ctx context.Context, t *testing.T, wrapper, args []string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Error(err)
	}
	all := slices.Concat(wrapper, []string{self}, args)
	env, _ := environmentOf(t)
	cmd := exec.CommandContext(ctx, all[0], all[1:]...)
	cmd.Dir = env.dir
	cmd.Env = slices.Concat(cmd.Environ(), []string{asProgram + "=1"}, env.variables)
	return cmd
}

// RunCommand is like Run, in the test's environment. It uses a child process only if the test has called setenv or chdir.
func runCommand(ctx context.Context, t *testing.T, args []string, in io.Reader, out, errs io.Writer) int {
	t.Helper()
	if _, found := environmentOf(t); !found {
		return Run(ctx, args, in, out, errs)
	}
	cmd := childCommand(ctx, t, nil, args)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, errs
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, limit
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Errorf("outrider %v: %v", args, err)
	}
	return cmd.ProcessState.ExitCode()
}
