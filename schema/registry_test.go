package schema

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

func fakeRegistry(t *testing.T, token string) (*srfake.Registry, *Registry) {
	t.Helper()
	fake := srfake.New(srfake.WithAuth("Bearer right"))
	t.Cleanup(fake.Close)
	r, err := NewRegistry(RegistryConfig{URL: fake.URL() + "/", Token: token})
	wantError(t, err, "")
	return fake, r
}

func TestRegistryReferences(t *testing.T) {
	for _, c := range []struct {
		format             sr.SchemaType
		name, shared, main string
	}{
		{sr.TypeJSON, "money.json", `{"properties":{"cents":{"type":"integer"}}}`, `{"$id":"https://shop.invalid/order","properties":{"total":{"$ref":"money.json"}}}`},
		{sr.TypeAvro, "shop.Money", `{"type":"record","name":"shop.Money","fields":[{"name":"cents","type":"int"}]}`,
			`{"type":"record","name":"Order","fields":[{"name":"total","type":"shop.Money"}]}`},
		{sr.TypeProtobuf, "money.proto", `message Money { optional int32 cents = 1; }`, `import "money.proto"; message Order { optional Money total = 1; }`},
	} {
		fake, r := fakeRegistry(t, "right")
		fake.SeedSchema("money", 1, 1, sr.Schema{Type: c.format, Schema: c.shared})
		fake.SeedSchema("shop/order?", 1, 2, sr.Schema{Type: c.format, Schema: c.main, References: []sr.SchemaReference{{Name: c.name, Subject: "money", Version: 1}}})
		s := load(t, r, "shop/order?")
		wantError(t, s.Validate([]byte(`{"total":{"cents":1}}`), ""), "")
		wantError(t, s.Validate([]byte(`{"total":{"cents":true}}`), ""), "/total/cents")
	}
}

func TestRegisterWithImports(t *testing.T) {
	_, r := fakeRegistry(t, "right")
	s := load(t, dirOf("T/1.proto", `syntax = "proto3"; import "_shared/stamp.proto"; message T { Stamp created = 1; }`,
		"_shared/stamp.proto", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Stamp { google.protobuf.Timestamp at = 1; }`), "T")
	_, err := r.identify(t.Context(), "T", s, false)
	wantError(t, err, "not registered")
	id, err := r.identify(t.Context(), "T", s, true)
	wantError(t, err, "")
	registered := load(t, r, "T")
	if registered.id != id {
		t.Errorf("ID %d, want %d", id, registered.id)
	}
	wantError(t, registered.Validate([]byte(`{"created":{"at":"today"}}`), ""), "/created/at")
}

func TestRegistryErrorsAreTemporary(t *testing.T) {
	for token, want := range map[string]string{"right": "not known yet", "wrong": "status 40"} {
		_, r := fakeRegistry(t, token)
		catalog := NewCatalog(r, Options{})
		err := catalog.Validate(t.Context(), event("T", "1", "{}"))
		if wantError(t, err, want); !errors.As(err, new(*UnavailableError)) {
			t.Errorf("%v is not temporary", err)
		}
		if err := catalog.Validate(t.Context(), event("T", "1.5", "{}")); !errors.As(err, new(*InvalidError)) {
			t.Errorf("a version that cannot exist: %v", err)
		}
	}
}
