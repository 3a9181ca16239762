package config

import "testing"

func TestDeliverySettingsOmitSecretsInTargets(t *testing.T) {
	const http = ", http: {}"
	for destination, want := range map[string]string{
		`to: "https://app.test/api/v2/order-events/{type}"` + http:                                "https://app.test/api/v2/order-events/{type}",
		`to: "https://chat.test/services/T0001/B0002/aBcDeFgHiJkLmNoPqRsTuVwX"` + http:            "https://chat.test/services/[redacted]/[redacted]/[redacted]",
		`to: "https://chat.test/hooks/catch/123456/b3x9q/"` + http:                                "https://chat.test/hooks/catch/[redacted]/[redacted]/",
		`to: "https://chat.test/hook/0123456789abcdef0123/0123456789abcdef0123"` + http:           "https://chat.test/hook/[redacted]/[redacted]",
		`to: "https://chat.test/abcdefghijklmnopqrstuvwx"` + http:                                 "https://chat.test/[redacted]",
		`to: "https://app.test?k=secret@x/y"` + http:                                              "https://app.test?[redacted]",
		`to: "{header.origin}/hooks/S3cret"` + http:                                               "{header.origin}/hooks/[redacted]",
		`routes: [{match: "type:A", to: "https://a.test/?k=1"}, {to: "https://b.test/K"}]` + http: "https://a.test/?[redacted], https://b.test/[redacted]",
		`to: orders/New, rabbitmq: {urls: ["amqp://a.test/shop"], user: app, password: secret}`:   "amqp://a.test/shop/orders/New",
	} {
		c, err := Parse("f", []byte("sources: [{name: shop, sqlite: {path: x}}]\ndestinations: [{name: out, "+destination+"}]"), environment)
		if err != nil {
			t.Errorf("%s: %v", destination, err)
		} else if got := c.DeliverySettings(c.Sources[0])[0].Target; got != want {
			t.Errorf("%s: got %s, want %s", destination, got, want)
		}
	}
}
