package embedded

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
)

const (
	// launcherPrefix begins the file name of a launcher. The application's name follows.
	launcherPrefix = "outriderctl-"
	probeTimeout   = 5 * time.Second
)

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
	Address string `json:"address"`
	Token   string `json:"token"`
	// Certificate identifies the child, so that a later owner of its port does not receive the token.
	Certificate []byte `json:"certificate"`
	Host        string `json:"host"`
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
		if ready, _ := i.probe(ctx); ready {
			return i, nil
		}
	}
	return Instance{}, outrider.WithHint(fmt.Errorf("no instance of the application answers for %s", l),
		"check that the application has started and has logged this path; it logs none if its launcher is disabled, "+
			"or if it has nothing to deliver; or use --db DSN or --config FILE")
}

// probe returns an error unless the child itself answers. It sends no token.
func (i Instance) probe(ctx context.Context) (ready bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+i.Address, nil)
	if err != nil {
		return false, err
	}
	response, err := i.transport().RoundTrip(request)
	if err != nil {
		return false, err
	}
	return response.StatusCode != http.StatusServiceUnavailable, response.Body.Close()
}

// transport trusts only the child's certificate, and uses no proxy.
func (i Instance) transport() *http.Transport {
	roots := x509.NewCertPool()
	if certificate, err := x509.ParseCertificate(i.Certificate); err == nil {
		roots.AddCert(certificate)
	}
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}, DisableKeepAlives: true}
}

// Client returns the settings of a client whose changes the audit log attributes to actor.
func (i Instance) Client(actor string) admin.ClientConfig {
	return admin.ClientConfig{URL: "https://" + i.Address, Token: i.Token + ":" + url.QueryEscape(actor), Transport: i.transport()}
}
