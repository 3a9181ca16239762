package config

import (
	"strings"
	"testing"
)

func TestInvalidAdmin(t *testing.T) {
	const rest = "\nsources: [{name: shop, sqlite: {path: shop.db}}]\ndestinations: [{name: orders, log: {}}]\n"
	const oidc = `oidc: {issuer: "https://login.example", client_id: a, redirect_url: "https://outbox.example/login/callback", `
	for settings, want := range map[string]string{
		`listen: ":9478"`:                             "requires authentication",
		`listen: "0.0.0.0:9478", tokens: []`:          "requires authentication",
		`listen: "127.0.0.1:9477"`:                    "must differ",
		`tokens: [{name: oncall, hash: plain-value}]`: "outrider access token",
		`users: [{name: oncall, hash: plain-value}]`:  "outrider access user",
		`proxy: {user_header: X-User}`:                "requires trusted_proxies",
		`trusted_proxies: [0.0.0.0/0]`:                "admin.trusted_proxies[0]",
		`trusted_proxies: [gateway]`:                  "admin.trusted_proxies[0]",
		`grants: [{role: admin}]`:                     "exactly one",
		`mask: {fields: ["items[0]"]}`:                "masking rule",
		`grants: [{program: deployer}]`:               "requires oidc.programs",
		`grants: [{program: "*"}]`:                    "exact name of one program",

		oidc + `programs: {name_claim: sub}}`:                                "marker_claim: is required",
		oidc + `programs: {name_claim: azp, marker_claim: azp}}`:             "also in the tokens of people",
		oidc + `programs: {name_claim: azp, marker_claim: idtyp}}`:           "must be app",
		oidc + `programs: {name_claim: azp, marker_value: app}}`:             "requires marker_claim",
		oidc + `programs: {name_claim: azp}}, grants: [{user: "program:a"}]`: "use program instead",

		`oidc: {issuer: "http://login.example", client_id: a, redirect_url: b}`: "admin.oidc.issuer",
	} {
		_, err := Parse("outrider.yaml", []byte("admin: {"+settings+"}"+rest), nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "plain-value") {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
	if err := new(Config).EnableAdmin(":9478"); err == nil {
		t.Error("--listen accepted all interfaces without authentication")
	}
}

func TestGrantPatternsThatDoNotApplyAreWarnings(t *testing.T) {
	t.Parallel()
	const (
		rest  = "\nsources: [{name: shop, sqlite: {path: shop.db}}]\ndestinations: [{name: orders, log: {}}]\n"
		oidc  = `oidc: {issuer: "https://login.example", client_id: a, redirect_url: "https://outbox.example/login/callback"`
		proxy = `proxy: {user_header: X-User}, trusted_proxies: [127.0.0.1]`
	)
	for _, c := range []struct{ login, user, want string }{
		{oidc + "}", "team-*", `matches only the literal name "team-*"`},
		{oidc + "}", "*@*.example.com", "matches only the literal name"},
		{oidc + "}", "*@", "matches only the literal name"},
		{oidc + ", name_claim: sub}", "*@example.com", "matches nobody"},
		{proxy, "*@example.com", "matches nobody"},
		{oidc + "}", "*@example.com", ""},
		{proxy, "*", ""},
	} {
		parsed, err := Parse("outrider.yaml", []byte("admin: {"+c.login+`, grants: [{user: "`+c.user+`"}]}`+rest), nil)
		if err != nil {
			t.Fatalf("%s: %v", c.user, err)
		}
		a := advisor{Config: parsed}
		a.advise()
		var got string
		for _, w := range a.warnings {
			got += w.String()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s with %s: got the warnings %q, want %q", c.user, c.login, got, c.want)
		}
	}
}
