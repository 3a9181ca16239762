package drills

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/text/shell"
)

const (
	exitFailed  = 1
	exitUsage   = 2
	exitPartial = 3
)

var placeholder = regexp.MustCompile(`\b[A-Z_]{3,}\b`)

// terminal is the shell of an operator who follows a procedure.
type terminal struct {
	t         *testing.T
	dir       string
	flags     string            // appended to every command
	remaining []string          // commands of the procedure that have not run
	values    map[string]string // by placeholder

	documented []string // commands that a blind drill may follow
	expected   []string // commands of a blind drill's procedure that have not run
}

func newTerminal(t *testing.T, procedure []string) *terminal {
	t.Helper()
	term := &terminal{t: t, dir: t.TempDir(), remaining: procedure, values: map[string]string{"DESTINATION": "orders"}}
	self, err := os.Executable()
	term.check(err)
	term.check(os.Symlink(self, term.path("outrider")))
	return term
}

func (term *terminal) check(err error) {
	term.t.Helper()
	if err != nil {
		term.t.Fatal(err)
	}
}

func (term *terminal) path(name string) string { return filepath.Join(term.dir, name) }

func (term *terminal) writeFile(name, content string) {
	term.check(os.WriteFile(term.path(name), []byte(content), 0o600))
}

// nextCommand consumes one command of the procedure.
func (term *terminal) nextCommand() string {
	term.t.Helper()
	if len(term.remaining) == 0 {
		term.t.Fatal("the procedure has no more commands")
	}
	command := term.remaining[0]
	term.remaining = term.remaining[1:]
	return command
}

// step runs the procedure's next command, which must succeed.
func (term *terminal) step() *process {
	term.t.Helper()
	return term.stepExits(0)
}

func (term *terminal) stepExits(code int) *process {
	term.t.Helper()
	return term.start(term.nextCommand()).exits(code)
}

// stepsWithToken runs a preview, and then the command that starts its operation.
func (term *terminal) stepsWithToken() *process {
	term.t.Helper()
	term.step().captures("TOKEN", `token: (\S+)`)
	return term.step()
}

// run runs a command that causes or observes the incident. Only steps may resolve it.
func (term *terminal) run(command string) *process {
	term.t.Helper()
	return term.start(command).exits(0)
}

func (term *terminal) start(command string) *process {
	term.t.Helper()
	command = placeholder.ReplaceAllStringFunc(command, func(name string) string {
		if term.values[name] == "" {
			term.t.Fatalf("%s: %s has no value", command, name)
		}
		return shell.Quote(term.values[name])
	})
	return term.startExactly(command + term.flags)
}

func (term *terminal) startExactly(command string) *process {
	term.t.Helper()
	if term.expects(command) {
		term.expected = term.expected[1:]
	}
	log, err := os.CreateTemp(term.dir, "output")
	term.check(err)
	defer log.Close()
	ctx, cancel := context.WithTimeout(term.t.Context(), 2*testkit.Patience)
	p := &process{term: term, cmd: exec.CommandContext(ctx, "sh", "-c", "exec "+command), log: log.Name()}
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = term.dir, log, log
	p.cmd.Env = []string{"PATH=" + term.dir, "OUTRIDER_CONFIG=outrider.yaml", "OUTRIDER_ACTOR=oncall", "GOGC=" + os.Getenv("GOGC")}
	term.t.Cleanup(func() {
		cancel()
		_ = p.cmd.Wait() // it was killed, or has already ended
		term.t.Logf("$ %s\n%s", command, p.output())
	})
	term.check(p.cmd.Start())
	return p
}

// process is a command. Its output is logged when the test ends.
type process struct {
	term *terminal
	cmd  *exec.Cmd
	log  string
}

func (p *process) output() string {
	text, err := os.ReadFile(p.log)
	p.term.check(err)
	return string(text)
}

func (p *process) exits(code int) *process {
	p.term.t.Helper()
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != code {
		p.term.t.Fatalf("%s: want exit code %d, got: %v", p.cmd, code, err)
	}
	return p
}

// kill sends SIGKILL, and requires that the process was still running.
func (p *process) kill() {
	p.term.t.Helper()
	p.term.check(p.cmd.Process.Kill())
	p.exits(-1)
}

func (p *process) stop() {
	p.term.t.Helper()
	p.term.check(p.cmd.Process.Signal(os.Interrupt))
	_ = p.cmd.Wait() // on a busy machine, a relay can fail to release its leases in time
}

// find returns the last group of the pattern's first match in the output.
func (p *process) find(pattern string) string {
	p.term.t.Helper()
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(p.output())
	if match == nil {
		p.term.t.Fatalf("%s: the output does not match %q", p.cmd, pattern)
	}
	return match[len(match)-1]
}

func (p *process) prints(patterns ...string) *process {
	p.term.t.Helper()
	for _, pattern := range patterns {
		p.find(pattern)
	}
	return p
}

func (p *process) omits(pattern string) {
	p.term.t.Helper()
	if regexp.MustCompile("(?m)" + pattern).MatchString(p.output()) {
		p.term.t.Fatalf("%s: the output matches %q", p.cmd, pattern)
	}
}

// captures takes the value of a placeholder from the output.
func (p *process) captures(name, pattern string) {
	p.term.t.Helper()
	p.term.values[name] = p.find(pattern)
}
