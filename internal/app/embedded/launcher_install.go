package embedded

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore"
)

// LauncherSettings say where the child installs its launcher.
type LauncherSettings struct {
	// Directory must exist, and the parent must have checked that other users have no access to it.
	// If it is empty, the child creates one.
	Directory string `json:"directory"`
	// Name is the application's.
	Name string `json:"name"`
}

var notInFileName = regexp.MustCompile(`[^\w-]`)

// openLauncher installs the launcher if the parent asks for one. Delivery does not depend on it, so a failure is only logged.
func (c *child) openLauncher(ctx context.Context, s Settings, server *private.Server) (closeLauncher func()) {
	if s.Launcher == nil || s.Mode != modeRun {
		return func() {}
	}
	endpoint, stop, err := server.Listen(ctx)
	if err != nil {
		stop = func() {}
	}
	i := Instance{Endpoint: endpoint}
	if err == nil && s.Launcher.Directory == "" {
		s.Launcher.Directory, err = private.Directory(os.TempDir())
	}
	var launcher Launcher
	if err == nil {
		c.describe(&i)
		launcher, err = i.install(ctx, *s.Launcher)
	}
	if err != nil {
		stop()
		c.log.Warn("cannot install the launcher; delivery is not affected", "error", err,
			"hint", s.advice("set outrider.embedded.directory to a writable directory, or outrider.embedded.launcher=false", "set TMPDIR to a writable directory"))
		return func() {}
	}
	c.out.hints = i.Hints
	c.log.Info("commands are available on this host", "next", "outrider status")
	go func() {
		for ctxtime.Sleep(ctx, time.Hour) { // the system deletes temporary files that are not accessed
			_, _ = os.Chtimes(i.file, time.Now(), time.Time{}), os.Chtimes(string(launcher), time.Now(), time.Time{})
		}
		_ = os.Remove(i.file) // new commands go to an instance that is not stopping
	}()
	return func() { stop(); _ = os.Remove(i.file) } // the next child removes a file that remains
}

// describe adds what the launcher and other children must know about this one.
func (c *child) describe(i *Instance) {
	dsn, first := *c.login.dsn.Load(), c.config.Sources[0]
	address, query, _ := strings.Cut(dsn, "?") // the login and the certificate files can differ between instances
	parameters, _ := url.ParseQuery(query)
	identity := fmt.Sprintln(address[strings.LastIndexByte(address, '@')+1:], parameters["search_path"], parameters["options"], first.PostgresSchema())
	if first.Table != nil && first.Table != &rowstore.OutboxTasks {
		identity += first.TableName()
	}
	i.Database, i.Hints = fmt.Sprintf("%.4x", sha256.Sum256([]byte(identity))), c.out.hints
	for _, table := range c.config.WithTaskTables(c.config.Sources...) {
		if table.Secondary() {
			i.TasksAndEvents = append(i.TasksAndEvents, table.Name)
		} else if table.TasksOnly() {
			i.TasksOnly = append(i.TasksOnly, table.Name)
		}
	}
}

// install writes the address file and the link. Instances share a launcher only if they serve the same tables.
// Each writes its file before it reads the others, so two that start together cannot both miss a conflict.
func (i *Instance) install(ctx context.Context, s LauncherSettings) (Launcher, error) {
	path, err := filepath.Abs(filepath.Join(s.Directory, launcherPrefix+notInFileName.ReplaceAllString(s.Name, "_")))
	if err != nil {
		return "", err
	}
	launcher, err := i.register(path)
	if conflict := err == nil && i.inspectOthers(ctx, launcher); conflict {
		if err = os.Remove(i.file); err == nil {
			launcher, err = i.register(path + "-" + i.Database)
			i.inspectOthers(ctx, launcher)
		}
	}
	if err == nil {
		err = launcher.link()
	}
	if err != nil {
		_ = os.Remove(i.file) // it may not exist
	}
	return launcher, err
}

func (i *Instance) register(path string) (Launcher, error) {
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	launcher := Launcher(path)
	i.Hints.Command = shell.Quote(filepath.ToSlash(path))
	i.file = fmt.Sprintf("%s%d-%d.json", launcher.filePrefix(), time.Now().UnixNano(), os.Getpid())
	text, err := json.Marshal(i)
	if err != nil {
		return "", err
	}
	return launcher, os.WriteFile(i.file, text, 0o600)
}

// inspectOthers removes the files of children that were killed, and reports whether a remaining child serves other tables.
func (i *Instance) inspectOthers(ctx context.Context, launcher Launcher) (conflict bool) {
	others, _ := launcher.instances() // the directory has just been written
	for _, other := range others {
		if other.file == i.file || other.Host != i.Host { // containers can share the directory
			continue
		}
		if other.Ended(ctx) {
			_ = os.Remove(other.file) // another child can remove it first
		} else if other.Database != i.Database {
			conflict = true
		}
	}
	return conflict
}

// link makes the launcher refer to this binary. A hard link needs no privilege on Windows, but cannot cross file systems.
func (l Launcher) link() error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	want, _ := os.Stat(binary)
	if have, err := os.Stat(string(l)); err == nil && os.SameFile(have, want) {
		return nil
	}
	partial := fmt.Sprint(l.filePrefix(), time.Now().UnixNano())
	if err := os.Link(binary, partial); err != nil {
		if err := os.Symlink(binary, partial); err != nil {
			return err
		}
	}
	defer os.Remove(partial)                                                           //nolint:errcheck // it remains only if the launcher was not replaced
	if err := os.Rename(partial, string(l)); err != nil && runtime.GOOS != "windows" { // there, the previous binary can be in use
		return err
	}
	return nil
}
