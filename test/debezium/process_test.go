//go:build linux

package debezium

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// relayVariable makes the test binary act as the outrider command.
const relayVariable = "DEBEZIUM_TEST_RELAY"

func TestMain(m *testing.M) {
	if os.Getenv(relayVariable) != "" {
		os.Exit(cli.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

var check = capturetest.Check

// process is a child that ends with the test. The end of its log is printed on failure.
type process struct{ *exec.Cmd }

func start(t testing.TB, program string, args ...string) process {
	t.Helper()
	var log bytes.Buffer
	p := process{exec.Command(program, args...)}
	p.Env = append(os.Environ(), relayVariable+"=1")
	p.Stdout, p.Stderr, p.SysProcAttr = &log, &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, p.Start())
	t.Cleanup(func() {
		if p.kill(); t.Failed() {
			t.Logf("%s:\n%s", program, log.Bytes()[max(0, log.Len()-3000):])
		}
	})
	return p
}

func (p process) kill() {
	_ = p.Process.Kill() // it may have ended
	_ = p.Wait()         // reports the signal
}

func writeFile(t testing.TB, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// workerFile writes the properties of a Kafka Connect worker.
func workerFile(t testing.TB, url string) string {
	t.Helper()
	return writeFile(t, "worker.properties", fmt.Sprintf(`
bootstrap.servers=%s
listeners=%s
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
offset.storage.file.filename=%s/offsets
offset.flush.interval.ms=1000
plugin.discovery=service_load
`, testdb.Kafka(t), url, t.TempDir()))
}

// connect is a standalone Kafka Connect worker.
type connect struct {
	process
	url string
}

// startConnect returns nil if Debezium is not installed.
func startConnect(t testing.TB, jvmOptions ...string) *connect {
	t.Helper()
	jars := os.Getenv("OUTRIDER_TEST_DEBEZIUM")
	if jars == "" {
		return nil
	}
	c := &connect{url: fmt.Sprint("http://127.0.0.1:", testdb.AssignedPort(t))}
	c.process = start(t, "java", append(jvmOptions, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars+"/*",
		"org.apache.kafka.connect.cli.ConnectStandalone", workerFile(t, c.url))...)
	testkit.Until(t, "Kafka Connect to start", func() bool {
		_, err := c.request(http.MethodGet, "", "")
		return err == nil
	})
	return c
}

func (c *connect) request(method, path, body string) (string, error) {
	request, err := http.NewRequest(method, c.url+"/connectors/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s %s: %s", method, path, answer)
	}
	return string(answer), err
}

func (c *connect) call(t testing.TB, method, path, body string) string {
	t.Helper()
	answer, err := c.request(method, path, body)
	check(t, err)
	return answer
}

// add creates a pipeline's connector, and waits until it streams.
func (c *connect) add(p *pipeline) {
	p.t.Helper()
	settings, err := json.Marshal(p.settings)
	check(p.t, err)
	c.call(p.t, http.MethodPut, p.name+"/config", string(settings))
	p.t.Cleanup(func() { c.call(p.t, http.MethodDelete, p.name, "") })
	p.checkSender = func() {
		if status, _ := c.request(http.MethodGet, p.name+"/status", ""); strings.Contains(status, "FAILED") {
			p.t.Fatal(status)
		}
	}
	p.awaitStreaming()
}

func (c *connect) stop(p *pipeline) {
	p.t.Helper()
	c.call(p.t, http.MethodPut, p.name+"/stop", "")
	p.awaitIdleSlot()
}
