package typed_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/typed"
)

type (
	charge struct {
		Order string `json:"order"`
		Minor int64  `json:"minor"`
	}
	optional struct {
		A int  `json:"a,omitempty"`
		B int  `json:"b,omitzero"`
		C *int `json:"c"`
		D []int
		E time.Time
		F int `json:"-"`
	}
	basket struct {
		Lines []charge           `json:"lines"`
		ByKey map[string]*charge `json:"by_key"`
		Next  *basket            `json:"next"`
		Any   any                `json:"any"`
	}
	nested struct {
		Charge charge `json:"charge"`
	}
	Money struct {
		Minor    int
		Currency string
	}
	embeds struct {
		Money
		Minor *int
	}
	embedsPointer struct{ *Money }
	// legacy accepts an earlier name.
	legacy  struct{ Minor int }
	wrapped struct {
		Price legacy
		Count int
	}
)

func (l *legacy) UnmarshalJSON(data []byte) error {
	var both struct{ Amount, Minor int }
	err := json.Unmarshal(data, &both)
	l.Minor = both.Amount + both.Minor
	return err
}

// decodes expects the fields that an ErrRenamed names, or else the result of json.Unmarshal.
func decodes[T any](t *testing.T, payload, renamed string) {
	t.Helper()
	var want T
	wantErr := json.Unmarshal([]byte(payload), &want)
	for _, allowMissing := range []bool{false, true} {
		got, err := typed.NewDecoder[T](allowMissing).Decode([]byte(payload))
		if renamed != "" && !allowMissing {
			if !errors.Is(err, typed.ErrRenamed) || !strings.Contains(err.Error(), renamed) {
				t.Errorf("%s as %T: got the error %v, want %s", payload, want, err, renamed)
			}
		} else if errors.Is(err, typed.ErrRenamed) || (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("%s as %T: got %+v, %v; want %+v, %v", payload, want, got, err, want, wantErr)
		}
	}
}

func TestRenamedFieldIsRefused(t *testing.T) {
	decodes[charge](t, `{"order":"a","amount":5}`, `unknown field "amount", and lacks field "minor";`)
	decodes[*charge](t, `{"id":"a","amount":1e999}`, `unknown fields "amount", "id", and lacks fields "minor", "order";`)
	decodes[[]charge](t, `[{"order":"a","minor":5},{"order":"a","amount":5}]`, `"amount", and lacks field "minor";`)
	decodes[basket](t, `{"next":{"lines":[{"order":"a","amount":5}]}}`, `"next.lines.amount", and lacks field "next.lines.minor";`)
	decodes[basket](t, `{"by_key":{"ann":{"order":"a","amount":5}}}`, `"by_key.amount", and lacks field "by_key.minor";`)
	decodes[nested](t, `{"payment":{"order":"a","minor":5}}`, `"payment", and lacks fields "charge.minor", "charge.order";`)
	decodes[nested](t, `{"minor":5,"charge":{"order":"a"}}`, `"minor", and lacks field "charge.minor";`)
	decodes[embeds](t, `{"Unit":"EUR"}`, `"Unit", and lacks field "Currency";`)
	decodes[embedsPointer](t, `{"Amount":5,"Currency":"EUR"}`, `"Amount", and lacks field "Minor";`)
	decodes[wrapped](t, `{"Price":{"Amount":5},"N":1}`, `field "N", and lacks field "Count";`)
}

func TestOtherPayloadsDecodeAsWithUnmarshal(t *testing.T) {
	for _, payload := range []string{`{"order":"a"}`, `{"order":"a","minor":0,"note":1}`, `{"ORDER":"a","Minor":null,"note":1}`,
		`null`, ` {"minor":1} `, `{"minor":1}}`, `{"minor":1} 2`, `{"note":1`, `{"note":1,"order":2,"minor":1}`, `[1]`} {
		decodes[charge](t, payload, "")
	}
	decodes[optional](t, `{"x":1}`, "")
	decodes[basket](t, `{"x":1,"next":null,"any":{"y":1}}`, "")
	decodes[embeds](t, `{"x":1,"currency":"EUR"}`, "")
	decodes[embedsPointer](t, `{"x":1}`, "")
	decodes[legacy](t, `{"Amount":5}`, "")
	decodes[wrapped](t, `{"Price":{"Amount":5}}`, "")
	decodes[struct{}](t, `{"x":1}`, "")
	decodes[map[string]int](t, `{"x":1}`, "")
}
