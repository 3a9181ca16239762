package combined

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

// errorBanner matches the line of a console page that says why it has failed.
var errorBanner = regexp.MustCompile(`<div class="banner bad".*`)

// deployment is one relay with its database, receivers and operators.
type deployment struct {
	t         *testing.T
	dir       string
	settings  settings
	db        *database
	webhook   *webhook
	services  *services
	copies    map[string]reader // by destination
	authority *testtls.Authority
	clientTLS *tls.Config
	client    *http.Client
	tokens    map[access.Role]string
	checked   []account // see changedAccounts
}

// newDeployment applies options before it writes the configurations.
func newDeployment(t *testing.T, v variant, options ...func(*deployment)) *deployment {
	t.Helper()
	d := &deployment{t: t, dir: t.TempDir(), webhook: newWebhook(t), services: newServices(t), copies: map[string]reader{}}
	d.settings = settings{
		variant: v, Name: "combined-" + strings.ToLower(rand.Text()),
		AdminPort: testdb.AssignedPort(t), MetricsPort: testdb.AssignedPort(t), Receiver: d.webhook.URL, Services: d.services.URL,
		BlackoutDay: strings.ToLower(time.Now().UTC().AddDate(0, 0, 3).Format("Mon")),
	}
	d.writeFile("shop.db", "")
	d.writeFile("schemas/OrderPlaced/1.json", orderSchema)
	d.writeFile("registry-token", registryToken)
	d.writeFile("signing-key", "whsec_"+strings.Repeat("c2hvcDEy", 5))
	d.db = newDatabase(t, v, d.path("shop.db"))
	d.settings.Dialect = d.db.Dialect
	d.issueCredentials()
	for _, destination := range v.Copies {
		d.copies[destination] = d.prepareCopy(destination)
	}
	if v.Archive == "s3" {
		d.createBucket()
	}
	for _, option := range options {
		option(d)
	}
	d.writeConfigurations()
	d.install()
	return d
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

func (d *deployment) writeFile(name, content string) {
	check(d.t, os.MkdirAll(filepath.Dir(d.path(name)), 0o700))
	check(d.t, os.WriteFile(d.path(name), []byte(content), 0o600))
}

func (d *deployment) issueCredentials() {
	s := &d.settings
	d.authority = testtls.NewAuthority(d.t)
	s.CAFile = d.authority.File
	s.CertFile, s.KeyFile = d.authority.Issue("localhost")
	d.clientTLS = d.authority.Server("client")
	d.client = &http.Client{Transport: &http.Transport{TLSClientConfig: d.clientTLS.Clone()}}
	d.t.Cleanup(d.client.CloseIdleConnections)
	d.tokens, s.TokenHashes = map[access.Role]string{}, map[string]string{}
	for _, role := range access.Roles() {
		d.tokens[role] = access.NewToken()
		s.TokenHashes[string(role)] = access.HashToken(d.tokens[role])
	}
}

// writeConfigurations writes one file for each role. The files differ only in the database user.
func (d *deployment) writeConfigurations() {
	for _, role := range roles {
		s := d.settings
		s.DSN = d.db.dsn(role)
		d.writeFile(string(role)+".yaml", patient.YAML(string(s.render(d.t))))
	}
}

// install creates the tables and grants the privileges in the order that the manual gives.
func (d *deployment) install() {
	if d.settings.Kind != adopted {
		d.run(grants.Relay, "config", "validate")
	}
	d.grant(grants.Owner)
	if kind := d.settings.Kind; kind != native && kind != tasks {
		d.db.createApplicationTable()
		if kind != adopted {
			d.db.grantCapture()
		}
	}
	d.run(grants.Owner, "migrate", "up")
	if d.settings.Kind == native {
		d.run(grants.Owner, "migrate", "up", "--set", "inbox")
	}
	d.grant(grants.App, grants.Relay, grants.Operator, grants.Viewer)
	if d.settings.Kind == adopted { // the check of its SQL reads the table
		d.run(grants.Relay, "config", "validate")
	}
}

func (d *deployment) grant(roles ...grants.Role) {
	if !d.db.hasUsers() {
		return
	}
	args := []string{"migrate", "grants", "--with", "insert"}
	for _, role := range roles {
		args = append(args, "--role", string(role)+"="+d.db.user(role))
	}
	d.db.applyGrants(d.run(grants.Owner, args...))
}

// result is the outcome of a command.
type result struct {
	command        string
	stdout, stderr string
	code           int
}

// String begins with the error, because CI truncates a long output.
func (r result) String() string {
	return fmt.Sprintf("outrider %s: exit code %d\n%s%s", r.command, r.code, r.stderr, r.stdout)
}

// want returns the standard output, and fails the test for another exit code or a missing privilege.
func (r result) want(t *testing.T, code int) string {
	t.Helper()
	if r.code != code || mentionsDenial(r.stdout+r.stderr) {
		t.Fatalf("want exit code %d and no missing privilege, got %v", code, r)
	}
	return r.stdout
}

func mentionsDenial(output string) bool {
	return strings.Contains(output, " denied") || strings.Contains(output, "privileges-missing")
}

// local runs a command that connects to the database. It runs in this process, which is cheap
// enough for polling.
func (d *deployment) local(role grants.Role, args ...string) result {
	var stdout, stderr strings.Builder
	code := cli.Run(d.t.Context(), append(args, "-c", d.path(string(role)+".yaml")), strings.NewReader(""), &stdout, &stderr)
	return result{strings.Join(args, " "), stdout.String(), stderr.String(), code}
}

// run is local for a command that must succeed.
func (d *deployment) run(role grants.Role, args ...string) string {
	d.t.Helper()
	return d.local(role, args...).want(d.t, 0)
}

// remote runs a command with --server.
func (d *deployment) remote(role access.Role, args ...string) result {
	cmd := d.command(append(args, "--server", d.adminURL())...)
	cmd.Env = append(cmd.Env, "OUTRIDER_TOKEN="+d.tokens[role], "SSL_CERT_FILE="+d.settings.CAFile)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		d.t.Fatal(err)
	}
	return result{strings.Join(args, " ") + " --server", stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func (d *deployment) command(args ...string) *exec.Cmd {
	self, err := os.Executable()
	check(d.t, err)
	cmd := exec.CommandContext(d.t.Context(), self, args...)
	cmd.Dir, cmd.Env = d.dir, []string{asProgram + "=1", "AWS_REGION=eu-west-1", "GOGC=" + os.Getenv("GOGC")}
	return cmd
}

func (d *deployment) adminURL() string {
	return fmt.Sprintf("https://127.0.0.1:%d/outbox", d.settings.AdminPort)
}

// get returns a page of the console or a response of the API, without using the server's cache.
func (d *deployment) get(role access.Role, path string) string {
	d.t.Helper()
	body, err := d.fetch(d.adminURL()+path, d.tokens[role])
	check(d.t, err)
	return body
}

func (d *deployment) fetch(url, token string) (string, error) {
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, url, nil)
	check(d.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Cache-Control", "no-cache")
	response, err := d.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		reason := cmp.Or(errorBanner.FindString(string(body)), string(body))
		err = fmt.Errorf("GET %s: %s: %s", url, response.Status, reason)
	}
	return string(body), err
}

// startRelay starts outrider run, and waits until it is ready. When the test ends, the relay must
// stop cleanly, and its log must not show a missing privilege.
func (d *deployment) startRelay() {
	log, err := os.Create(d.path("relay.log"))
	check(d.t, err)
	defer log.Close()
	relay := d.command("run", "-c", "relay.yaml")
	relay.Stdout, relay.Stderr, relay.WaitDelay = log, log, testkit.Patience
	relay.Cancel = func() error { return relay.Process.Signal(os.Interrupt) }
	check(d.t, relay.Start())
	d.t.Cleanup(func() {
		err := relay.Wait()
		if relay.ProcessState.ExitCode() != 0 || mentionsDenial(d.relayLog()) {
			d.t.Errorf("the relay failed or lacked a privilege: %v", err)
		}
		if d.t.Failed() {
			d.t.Logf("relay:\n%s", d.relayLog())
		}
	})
	testkit.Eventually(d.t, func() error {
		if _, err := d.fetch(d.metricsURL("/readyz"), ""); err != nil {
			return err
		}
		_, err := d.fetch(d.adminURL()+"/api/v1/status", d.tokens[access.Viewer])
		return err
	})
}

func (d *deployment) metricsURL(path string) string {
	return fmt.Sprintf("http://127.0.0.1:%d%s", d.settings.MetricsPort, path)
}

func (d *deployment) relayLog() string {
	text, err := os.ReadFile(d.path("relay.log"))
	check(d.t, err)
	return string(text)
}

func decode[T any](t *testing.T, document string) T {
	t.Helper()
	var value T
	if err := json.Unmarshal([]byte(document), &value); err != nil {
		t.Fatalf("%v:\n%s", err, document)
	}
	return value
}
