package tasks

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

func TestTypeFilter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, mapped string
		params       store.TakeParams
		want         filter
		ok           bool
	}{
		{"column", "kind", store.TakeParams{Type: "mail"}, filter{onlyType: "mail"}, true},
		{"column with exceptions", "kind", store.TakeParams{Except: []string{"mail"}}, filter{exceptTypes: []string{"mail"}}, true},
		{"same constant", "=mail", store.TakeParams{Type: "mail"}, filter{}, true},
		{"other constant", "=mail", store.TakeParams{Type: "sms"}, filter{}, false},
		{"excepted constant", "=mail", store.TakeParams{Except: []string{"mail"}}, filter{}, false},
		{"unmapped", "", store.TakeParams{Except: []string{"mail"}}, filter{}, true},
		{"unmapped with a type", "", store.TakeParams{Type: "mail"}, filter{}, false},
	} {
		if got, ok := typeFilter(&mapping.Spec{Type: c.mapped}, c.params); ok != c.ok || got.onlyType != c.want.onlyType || !slices.Equal(got.exceptTypes, c.want.exceptTypes) {
			t.Errorf("%s: got %+v, %v; want %+v, %v", c.name, got, ok, c.want, c.ok)
		}
	}
}
