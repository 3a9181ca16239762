package awslogin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/smithy-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/secret"
)

const role = "arn:aws:iam::123456789012:role/relay"

type environment = map[string]string

// mockAWS imitates STS, SSO, a container agent and IMDSv2. The key ID that it issues describes the request.
func mockAWS(t *testing.T) string {
	t.Helper()
	expiry := time.Now().Add(time.Hour)
	issue := func(w http.ResponseWriter, id string) {
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "key", "Token": "session", "Expiration": %q}`, id, expiry.Format(time.RFC3339))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		id := strings.Join(strings.Fields(fmt.Sprintln(signer, r.FormValue("WebIdentityToken"), r.FormValue("ExternalId"), r.FormValue("RoleSessionName"))), "+")
		if strings.Contains(id, "hidden") || r.FormValue("RoleArn") != role {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, `<ErrorResponse><Error><Code>AccessDenied</Code><Message>refused %s</Message></Error></ErrorResponse>`, id)
			return
		}
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>key</SecretAccessKey>
			<SessionToken>session</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			r.FormValue("Action"), id, expiry.UTC().Format(time.RFC3339))
	})
	mux.HandleFunc("GET /agent", func(w http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get("Authorization"); token == "hidden" {
			http.Error(w, "refused "+token, http.StatusForbidden)
		} else {
			issue(w, "agent+"+token)
		}
	})
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		fmt.Fprint(w, "v2")
	})
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "relay") })
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/relay", func(w http.ResponseWriter, r *http.Request) {
		issue(w, "instance+"+r.Header.Get("X-Aws-Ec2-Metadata-Token"))
	})
	mux.HandleFunc("GET /federation/credentials", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": "sso+%s", "secretAccessKey": "key", "sessionToken": "session", "expiration": %d}}`,
			r.Header.Get("X-Amz-Sso_bearer_token"), expiry.UnixMilli())
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	return name
}

// expect checks the key ID, or else a part of the error. p can connect only to the mock.
func expect(t *testing.T, mock string, p *Provider, id, failure string) {
	t.Helper()
	p.client = p.client.WithTransportOptions(func(transport *http.Transport) {
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if "http://"+address != mock {
				return nil, fmt.Errorf("%s is not the mock", address)
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	c, err := p.Retrieve(t.Context())
	if failure == "" {
		if err != nil || c.AccessKeyID != id || c.Source == "" {
			t.Errorf("got %q from %q, %v; want %q", c.AccessKeyID, c.Source, err, id)
		}
		return
	}
	_, isAPIError := errors.AsType[smithy.APIError](err)
	if !errors.Is(err, secret.ErrUnavailable) || isAPIError || outrider.Hint(err) == "" ||
		!strings.Contains(err.Error(), failure) || strings.Contains(err.Error(), "hidden") {
		t.Errorf("got %v; want %q, a hint and no secret", err, failure)
	}
}

// Every address that a case can select is that of the mock.
func TestSources(t *testing.T) {
	t.Parallel()
	mock, dir := mockAWS(t), t.TempDir()
	token, refused := writeFile(t, dir+"/token", "pod"), writeFile(t, dir+"/refused", "hidden")
	workload, automatic := config.AWSLogin{WorkloadRole: true, Endpoint: mock}, config.AWSLogin{FromEnvironment: true}
	keys := config.AWSLogin{AccessKeyID: config.NewSecret("static"), SecretAccessKey: config.NewSecret("key")}
	assuming := func(base config.AWSLogin, externalID string) config.AWSLogin {
		base.AssumeRole = &config.AWSRole{ARN: role, ExternalID: config.NewSecret(externalID), SessionName: "shop", Endpoint: mock}
		return base
	}
	const webToken, agentURL, agentToken = "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
	for name, c := range map[string]struct {
		login       config.AWSLogin
		env         environment
		id, failure string
	}{
		"keys":                 {keys, environment{"AWS_ACCESS_KEY_ID": "other"}, "static", ""},
		"web identity":         {workload, environment{webToken: token, "AWS_ROLE_ARN": role}, "pod+outrider", ""},
		"named session":        {workload, environment{webToken: token, "AWS_ROLE_ARN": role, "AWS_ROLE_SESSION_NAME": "mine"}, "pod+mine", ""},
		"web identity refused": {workload, environment{webToken: refused, "AWS_ROLE_ARN": role}, "", "AccessDenied"},
		"no role":              {workload, environment{webToken: token}, "", "AWS_ROLE_ARN"},
		"no token file":        {workload, environment{webToken: dir + "/none", "AWS_ROLE_ARN": role}, "", "no such file"},
		"pod identity":         {workload, environment{agentURL: mock + "/agent", agentToken: token}, "agent+pod", ""},
		"pod identity refused": {workload, environment{agentURL: mock + "/agent", agentToken: refused}, "", "EKS Pod Identity"},
		"ECS": {config.AWSLogin{WorkloadRole: true, Endpoint: mock + "/agent"},
			environment{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/task", "AWS_CONTAINER_AUTHORIZATION_TOKEN": "task"}, "agent+task", ""},
		"EC2":                  {workload, environment{"AWS_ACCESS_KEY_ID": "other"}, "instance+v2", ""},
		"role with keys":       {assuming(keys, "partner"), nil, "static+partner+shop", ""},
		"role with a role":     {assuming(workload, ""), nil, "instance+v2+shop", ""},
		"role refused":         {assuming(keys, "hidden"), nil, "", "AccessDenied"},
		"environment keys":     {automatic, environment{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "key"}, "env", ""},
		"incomplete keys":      {automatic, environment{"AWS_SECRET_ACCESS_KEY": "hidden"}, "", "is empty"},
		"environment has none": {automatic, environment{agentURL: mock + "/agent"}, "agent+", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := environment{"AWS_REGION": "eu-west-1", "AWS_EC2_METADATA_SERVICE_ENDPOINT": mock}
			maps.Copy(env, c.env)
			expect(t, mock, newProvider(c.login, func(name string) string { return env[name] }), c.id, c.failure)
		})
	}
}

// The SDK reads the process's environment, so this test is not parallel.
func TestProfiles(t *testing.T) {
	mock, home := mockAWS(t), t.TempDir()
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	// The name of the cache file is the SHA-1 hash of the session's name, "abc".
	writeFile(t, home+"/.aws/sso/cache/a9993e364706816aba3e25717850c26c9cd0d89d.json", `{"accessToken": "login", "expiresAt": "2200-01-01T00:00:00Z"}`)
	for name, value := range (environment{
		// The SDK does not apply AWS_ENDPOINT_URL to the requests for credentials.
		"AWS_ENDPOINT_URL_STS": mock, "AWS_ENDPOINT_URL_SSO": mock, "AWS_ENDPOINT_URL_SSO_OIDC": mock,
		"HOME": home, "AWS_EC2_METADATA_SERVICE_ENDPOINT": mock, "AWS_REGION": "eu-west-1",
		"AWS_PROFILE": "keys", "AWS_SHARED_CREDENTIALS_FILE": home + "/none",
		"AWS_CONFIG_FILE": writeFile(t, home+"/config", fmt.Sprintf(`
[profile keys]
aws_access_key_id = static
aws_secret_access_key = key
[profile chained]
role_arn = %s
source_profile = keys
[profile process]
credential_process = cat %s
[profile broken]
credential_process = echo hidden
[profile empty]
region = eu-west-1
[profile sso]
sso_session = abc
sso_account_id = 123456789012
sso_role_name = relay
[sso-session abc]
sso_region = eu-west-1
sso_start_url = %s
`, role, writeFile(t, home+"/output", `{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "key"}`), mock)),
	}) {
		t.Setenv(name, value)
	}
	expect(t, mock, For(&config.AWSLogin{FromEnvironment: true}, ""), "static", "")
	for profile, want := range map[string]struct{ id, failure string }{
		"chained": {id: "static+outrider"}, "process": {id: "process"}, "sso": {id: "sso+login"},
		"broken": {failure: "not the expected JSON"}, "empty": {failure: "has no keys"}, "missing": {failure: "profile missing"},
	} {
		expect(t, mock, For(&config.AWSLogin{Profile: profile}, ""), want.id, want.failure)
	}
	spaced := For(&config.AWSLogin{Profile: "two words"}, "")
	expect(t, mock, spaced, "", "profile two words")
	if _, err := spaced.Retrieve(t.Context()); strings.Count(outrider.Hint(err), "--profile 'two words'") != 2 {
		t.Errorf("the hint does not quote the name: %s", outrider.Hint(err))
	}
}

func TestUsersOfABlockShareItsProvider(t *testing.T) {
	t.Parallel()
	block, reloaded := &config.AWSLogin{Profile: "a"}, &config.AWSLogin{Profile: "a"}
	p := For(block, "cn-north-1")
	if For(block, "auto") != p || For(reloaded, "") == p || *p.serviceRegion.Load() != "cn-north-1" {
		t.Error("want one provider for each block, with the region of its service")
	}
}

// This test only inspects values.
func TestAddresses(t *testing.T) {
	t.Parallel()
	env := environment{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/v2/id"}
	if agent, _ := newProvider(config.AWSLogin{}, func(name string) string { return env[name] }).containerAgent(); agent.url != ecsAgent+"/v2/id" {
		t.Errorf("the agent is %s", agent.url)
	}
	if isLocal("192.0.2.1") || !isLocal("localhost") {
		t.Error("isLocal is wrong")
	}
	choose := onlyForHTTPS(func(*http.Request) (*url.URL, error) { return new(url.URL), nil })
	for scheme, want := range map[string]bool{"http": false, "https": true} {
		if proxy, _ := choose(&http.Request{URL: &url.URL{Scheme: scheme}}); (proxy != nil) != want {
			t.Errorf("%s: the proxy is %v", scheme, proxy)
		}
	}
}
