package config

import (
	"strings"
	"testing"
)

func TestInvalidAdmin(t *testing.T) {
	const rest = "\nsources: [{name: shop, sqlite: {path: shop.db}}]\ndestinations: [{name: orders, log: {}}]\n"
	for settings, want := range map[string]string{
		`listen: ":9478"`:                             "requires authentication",
		`listen: "0.0.0.0:9478", tokens: []`:          "requires authentication",
		`listen: "127.0.0.1:9477"`:                    "must differ",
		`hosts: [outbox.example]`:                     "requires authentication",
		`tokens: [{name: oncall, hash: plain-value}]`: "outrider access token",
		`users: [{name: oncall, hash: plain-value}]`:  "outrider access user",
		`proxy: {user_header: X-User}`:                "requires trusted_proxies",
		`trusted_proxies: [0.0.0.0/0]`:                "admin.trusted_proxies[0]",
		`trusted_proxies: [gateway]`:                  "admin.trusted_proxies[0]",
		`grants: [{role: admin}]`:                     "exactly one",
		`mask: {fields: ["items[0]"]}`:                "masking rule",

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
