package admin

import (
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/ops"
)

var providerKey = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })

// mockProvider is an OIDC provider and a console that uses it. The authorization code is the ID token
// itself. The access token is the UserInfo response; without one, UserInfo fails.
type mockProvider struct {
	flakyProvider
	clientID string
	console  *Handler
	log      strings.Builder
}

func (p *mockProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer":"%[1]s","jwks_uri":"%[1]s/keys","authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token","userinfo_endpoint":"%[1]s/info"}`, "http://"+r.Host)
	case "/token":
		id, info, _ := strings.Cut(r.PostFormValue("code"), " ")
		fmt.Fprintf(w, `{"token_type":"Bearer","id_token":%q,"access_token":%q}`, id, "info:"+info)
	case "/info":
		if _, info, _ := strings.Cut(r.Header.Get("Authorization"), "info:"); info != "" {
			fmt.Fprintf(w, `{"sub":"1",%s}`, info)
		} else {
			w.WriteHeader(http.StatusInternalServerError)
		}
	default:
		p.flakyProvider.ServeHTTP(w, r)
	}
}

func newMockProvider(t *testing.T, c access.Config, source Source) *mockProvider {
	t.Helper()
	p := &mockProvider{flakyProvider: flakyProvider{key: providerKey()}, clientID: c.OIDC.ClientID}
	p.issuer = listen(t, p)
	c.OIDC.Issuer, c.OIDC.RedirectURL = p.issuer, "http://localhost/login/callback"
	p.console = must(New(Config{Access: c, Sources: []Source{source}, Logger: slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: slog.LevelWarn}))}))
	return p
}

// token has the subject 1, unless claims has another.
func (p *mockProvider) token(claims string) string {
	if !strings.Contains(claims, `"sub"`) {
		claims += `,"sub":"1"`
	}
	return p.sign(fmt.Appendf(nil, `{"iss":%q,"aud":%q,"exp":%d,%s}`, p.issuer, p.clientID, time.Now().Add(time.Hour).Unix(), claims))
}

// signIn returns the refusal, or the session's view of /api/v1/info.
func (p *mockProvider) signIn(claims, userInfo string) *httptest.ResponseRecorder {
	started := request{line: "GET /login/oidc"}.to(p.console)
	flow, query := started.Result().Cookies()[0], must(url.Parse(started.Header().Get("Location"))).Query()
	code := p.token(fmt.Sprintf(`"nonce":%q,%s`, query.Get("nonce"), claims)) + " " + userInfo
	done := request{line: "GET /login/callback?" + url.Values{"state": query["state"], "code": {code}}.Encode(), headers: header("Cookie", flow.Name+"="+flow.Value)}.to(p.console)
	for _, session := range done.Result().Cookies() {
		if session.Value != "" {
			return request{headers: header("Cookie", session.Name+"="+session.Value)}.to(p.console)
		}
	}
	return done
}

// documentedAccess returns an example of the manual.
func documentedAccess(t *testing.T, id string) access.Config {
	t.Helper()
	for _, b := range doctest.Read(t, "docs/reference/security.md").Blocks("yaml") {
		if b.ID == id {
			file := b.Code + "sources: [{name: s, sqlite: {path: s.db}}]\ndestinations: [{name: d, log: {}}]\n"
			return must(config.Parse("outrider.yaml", []byte(file), func(string) (string, bool) { return "client-secret", true })).Admin.Access()
		}
	}
	t.Fatalf("the manual has no example %s", id)
	return access.Config{}
}

func TestIdentityProviders(t *testing.T) {
	t.Parallel()
	const (
		bearer      = "bearer" // in place of a UserInfo response
		entraApp    = "22222222-2222-2222-2222-222222222222"
		oncallRoles = `"realm_access":{"roles":["oncall"]}`
		overage     = `"_claim_names":{"groups":"src1"},"_claim_sources":{"src1":{"endpoint":"/getMemberObjects"}}`
		unrelated   = `"locale":"en"`
	)
	verified := func(address string) string { return fmt.Sprintf(`"email":%q,"email_verified":true`, address) }
	with := func(o access.OIDC, grants ...access.Grant) access.Config {
		o.ClientID = "outrider"
		return access.Config{OIDC: &o, Grants: grants}
	}
	type attempt struct {
		claims, userInfo string
		status           int
		want, logged     string
	}
	for name, c := range map[string]struct {
		access   access.Config
		attempts []attempt
	}{
		"keycloak": {documentedAccess(t, "keycloak"), []attempt{
			{verified("a@example.com") + "," + oncallRoles, "", 200, `"name":"a@example.com","role":"operator"`, ""},
			{verified("a@example.com"), oncallRoles, 200, `"role":"operator"`, ""},
			{verified("a@example.com"), unrelated, 200, `"role":"viewer"`, "Add to ID token"},
			{verified("a@example.com"), "", 503, "", ""},
			{verified("a@other.example"), unrelated, 403, "Add to ID token", "claim is absent"},
			{verified("a@other.example") + `,"realm_access":{"roles":[]}`, "", 403, "one of their groups", ""},
			{`"client_id":"deployer","email_verified":false,"preferred_username":"service-account-deployer"`, bearer, 200, `"name":"program:deployer","role":"operator"`, ""},
			{`"client_id":"other",` + verified("a@example.com") + "," + oncallRoles, bearer, 403, "program:other has no role", ""},
			{`"azp":"deployer",` + oncallRoles, bearer, 401, "no usable", ""}, // a person without the scope email
			{`"client_id":"deployer","auth_time":1767225600`, bearer, 401, "a person signed in", ""},
			{verified("deployer") + `,"realm_access":{"roles":[]}`, bearer, 403, "deployer has no role", ""},
			{verified("Program:deployer") + "," + oncallRoles, bearer, 403, "reserved for programs", ""},
		}},
		"entra": {documentedAccess(t, "entra"), []attempt{
			{`"oid":"user-1","roles":["Outrider.Operator"]`, "", 200, `"name":"user-1","role":"operator"`, ""},
			{`"oid":"user-1"`, unrelated, 403, "assign an app role", "claim is absent"},
			{`"oid":"app-1","idtyp":"app","azp":"` + entraApp + `"`, bearer, 200, `"name":"program:` + entraApp, ""},
			{`"oid":"app-2","idtyp":"app","azp":"other","roles":["Outrider.Operator"]`, bearer, 403, "program:other has no role", ""},
			{`"oid":"user-1","idtyp":"user","roles":["Outrider.Operator"],"azp":"` + entraApp + `"`, bearer, 200, `"name":"user-1"`, ""},
		}},
		"entra groups": {with(access.OIDC{NameClaim: "oid"}, access.Grant{Group: "g", Role: access.Operator}, access.Grant{User: "user-2", Role: access.Viewer}), []attempt{
			{`"oid":"user-1",` + overage, "", 403, "Groups assigned to the application", "replaced"},
			{`"oid":"user-2",` + overage, "", 200, `"role":"viewer"`, "replaced"},
			{`"oid":"user-1","hasgroups":true`, bearer, 403, "above 200 groups", "replaced"},
			{`"oid":"user-1","groups":{"g":true}`, bearer, 403, "not a string or a list", "not a string"},
		}},
		"google": {documentedAccess(t, "google"), []attempt{
			{verified("a@example.com") + `,"hd":"example.com"`, "", 200, `"role":"viewer"`, ""},
			{verified("oncall@example.com") + `,"hd":"example.com"`, "", 200, `"role":"operator"`, ""},
			{verified("a@example.com"), unrelated, 403, "Google Workspace", "claim is absent"},
			{verified("a@other.example") + `,"hd":"other.example"`, "", 403, "has no role", ""},
			{verified("deployer@shop.iam.gserviceaccount.com"), bearer, 200, `"role":"operator"`, ""},
		}},
		"domain": {with(access.OIDC{}, access.Grant{User: "*@desk.example", Role: access.Viewer}), []attempt{
			{verified("A@Desk.Example"), "", 200, `"role":"viewer"`, ""},
			{`"email":"a@desk.example"`, verified("a@desk.example"), 200, `"role":"viewer"`, ""},
			{`"email":"a@desk.example"`, unrelated, 403, "email_verified", ""},
			{`"email":"*@desk.example"`, bearer, 403, "has no role", ""},
			{`"email":"a@desk.example","email_verified":"false"`, bearer, 401, "not verified", ""},
			{`"email_verified":true`, `"email":"a@desk.example"`, 403, "email_verified", ""},
			{verified("a@sub.desk.example"), bearer, 403, "has no role", ""},
			{verified("a@helpdesk.example"), bearer, 403, "has no role", ""},
			{verified("a@desk.example.org"), bearer, 403, "has no role", ""},
			{verified("a@other.example@desk.example"), bearer, 403, "has no role", ""},
			{verified("a@des\u212a.example"), bearer, 403, "has no role", ""},
		}},
		"names": {with(access.OIDC{}, access.Grant{User: "a@example.com", Role: access.Viewer}, access.Grant{User: "team-*", Role: access.Viewer},
			access.Grant{User: "*@*.example.com", Role: access.Viewer}), []attempt{
			{`"email":"a@example.com"`, `"email":"a@example.com","email_verified":false`, 401, "not verified", ""},
			{`"email":"a@example.com"`, verified("alias@example.com"), 200, `"name":"a@example.com"`, ""},
			{`"email":"a@example.com"`, "", 200, `"role":"viewer"`, ""},
			{verified("team-*"), bearer, 200, `"role":"viewer"`, ""},
			{verified("team-a@example.com"), bearer, 403, "has no role", ""},
			{verified("a@*.example.com"), bearer, 403, "has no role", ""},
		}},
		"without groups": {with(access.OIDC{NameClaim: "sub", Programs: &access.Programs{NameClaim: "client_id"}}, access.Grant{User: "*", Role: access.Viewer}), []attempt{
			{unrelated, "", 200, `"name":"1"`, ""},
			{`"client_id":"ci"`, bearer, 200, `"name":"1"`, ""},
			{`"client_id":"ci","sub":"ci"`, bearer, 403, "program:ci has no role", ""},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newMockProvider(t, c.access, unavailable("default"))
			for _, a := range c.attempts {
				p.log.Reset()
				var got *httptest.ResponseRecorder
				if a.userInfo == bearer {
					got = request{token: p.token(a.claims)}.to(p.console)
				} else {
					got = p.signIn(a.claims, a.userInfo)
				}
				if got.Code != a.status || !strings.Contains(got.Body.String(), a.want) {
					t.Errorf("%s: want %d and %q, got %d: %s", a.claims, a.status, a.want, got.Code, got.Body)
				}
				if log := p.log.String(); !strings.Contains(log, a.logged) || a.logged == "" && strings.Contains(log, "grants for groups") {
					t.Errorf("%s: want the warning %q, got %q", a.claims, a.logged, log)
				}
			}
		})
	}
}

func TestProgramAndPersonWithOneNameStayDistinct(t *testing.T) {
	t.Parallel()
	ctx, service := t.Context(), failedOutbox(t, true, order("1", "{}"))
	p := newMockProvider(t, access.Config{
		OIDC:   &access.OIDC{ClientID: "outrider", NameClaim: "preferred_username", Programs: &access.Programs{NameClaim: "client_id", MarkerClaim: "client_id"}},
		Grants: []access.Grant{{User: "robin", Role: access.Approver}, {Program: "robin", Role: access.Operator}},
	}, SourceOf(service))
	address := listen(t, p.console)
	program, person := clientOf(address, p.token(`"client_id":"robin","preferred_username":"robin"`)), clientOf(address, p.token(`"preferred_username":"robin"`))
	request := func(c *Client) ops.OperationRequest {
		preview := must(c.Preview(ctx, ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbDiscard, Where: ops.FilterTerm("key", "1")}))
		must(c.StartOperation(ctx, ops.Actor{}, ops.StartRequest{Token: preview.Token, Reason: "test data"}))
		return ops.OperationRequest{ID: preview.Token}
	}

	id := request(program)
	if _, err := program.ApproveOperation(ctx, ops.Actor{}, id); err == nil || !strings.Contains(err.Error(), "approver") {
		t.Errorf("the program must lack the person's role, got %v", err)
	}
	if op := must(person.ApproveOperation(ctx, ops.Actor{}, id)); op.RequestedBy != "program:robin" || op.ApprovedBy != "robin" {
		t.Errorf("requested by %q, approved by %q", op.RequestedBy, op.ApprovedBy)
	}
	actors := map[string]bool{}
	for _, e := range must(person.ListAudit(ctx, ops.AuditRequest{})).Entries {
		actors[e.Actor.Name] = true
	}
	if len(actors) != 2 || !actors["program:robin"] || !actors["robin"] {
		t.Errorf("actors in the audit log: %v", actors)
	}
}
