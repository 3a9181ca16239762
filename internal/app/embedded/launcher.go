package embedded

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
)

// launcherPrefix begins the file name of a launcher. The application's name follows.
const launcherPrefix = "outriderctl-"

// Launcher is the path of a link to the binary. Beside it, each running child of its application has an address file.
type Launcher string

// CurrentLauncher returns the launcher through which this process was started, or "".
func CurrentLauncher() Launcher {
	called, _ := exec.LookPath(os.Args[0]) // does not resolve a symbolic link
	running, _ := os.Executable()          // resolves a user's own link to a hard link
	for _, path := range []string{running, called} {
		if path, err := filepath.Abs(path); err == nil && strings.HasPrefix(filepath.Base(path), launcherPrefix) {
			return Launcher(path)
		}
	}
	return ""
}

// Instance is the content of an address file.
type Instance struct {
	private.Endpoint
	// Database is equal for children that serve the same tables.
	Database string `json:"database"`
	// TasksOnly and TasksAndEvents are the names of the sources that have workers. The API does not tell.
	TasksOnly      []string `json:"tasks_only"`
	TasksAndEvents []string `json:"tasks_and_events"`
	Hints          Hints    `json:"hints"`

	file string
}

// filePrefix begins the paths of the launcher's address files.
func (l Launcher) filePrefix() string { return strings.TrimSuffix(string(l), ".exe") + "." }

// instances reads the address files, newest first. It skips one that is still being written.
func (l Launcher) instances() (all []Instance, _ error) {
	dir := filepath.Dir(string(l))
	entries, err := os.ReadDir(dir)
	for _, entry := range slices.Backward(entries) {
		i := Instance{file: filepath.Join(dir, entry.Name())}
		if !strings.HasPrefix(i.file, l.filePrefix()) || filepath.Ext(i.file) != ".json" {
			continue
		}
		if text, err := os.ReadFile(i.file); err == nil && json.Unmarshal(text, &i) == nil {
			all = append(all, i)
		}
	}
	return all, err
}

// FileAdvice says how to get the application's configuration file. It needs no connection.
func (l Launcher) FileAdvice() string {
	if all, _ := l.instances(); len(all) > 0 { // without one, the client is unknown
		return all[0].Hints.fileAdvice()
	}
	return "write the application's settings to outrider.yaml"
}

// Connect returns the newest instance that is ready.
func (l Launcher) Connect(ctx context.Context) (Instance, error) {
	all, err := l.instances()
	if err != nil {
		return Instance{}, outrider.WithHint(err, "run this command as the application's user")
	}
	for _, i := range all {
		if i.Ready(ctx) {
			return i, nil
		}
	}
	return Instance{}, outrider.WithHint(fmt.Errorf("no instance of the application answers for %s", l),
		"check that the application has started and has logged this path; it logs none if its launcher is disabled, "+
			"or if it has nothing to deliver; or use --db DSN or --config FILE")
}
