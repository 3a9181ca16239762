package pgcdc

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestAppendColumns(t *testing.T) {
	const tuple = "N\x00\x04" + "t\x00\x00\x00\x02ab" + "n" + "u" + "t\x00\x00\x00\x00"
	got, ok := appendColumns(nil, []byte(tuple))
	if want := [][]byte{[]byte("ab"), nil, nil, {}}; !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %t; want %q", got, ok, want)
	}
	malformed := []string{tuple + "n", "K\x00\x00", "N\x00\x01b\x00\x00\x00\x00", "N\x00\x01t\xff\xff\xff\xff"}
	for length := range len(tuple) {
		malformed = append(malformed, tuple[:length])
	}
	for _, text := range malformed {
		if _, ok := appendColumns(nil, []byte(text)); ok {
			t.Errorf("accepted %q", text)
		}
	}
}

func FuzzColumns(f *testing.F) {
	f.Add([]byte("N\x00\x02t\x00\x00\x00\x02abn"))
	f.Add([]byte("N\xff\xfft\xff\xff\xff\xff"))
	f.Add([]byte("N\xff\xff" + testkit.Fill("n", 0xffff)))
	f.Fuzz(func(t *testing.T, tuple []byte) {
		testkit.LimitCost(t)
		values, ok := appendColumns(nil, tuple)
		if ok && len(values) != int(tuple[1])<<8|int(tuple[2]) {
			t.Errorf("%.100q has %d values", tuple, len(values))
		}
	})
}

func FuzzMessage(f *testing.F) {
	f.Add([]byte(`{"id": 7, "at": "2026-01-02 03:04:05+09", "headers": {"a": 1}, "payload": {}}`))
	f.Add([]byte(`{"id": 7, "payload": 1, "headers": {` + testkit.Fill(`"h§":1,`, 256<<10) + `"h":1}}`))
	f.Add([]byte(`{` + testkit.Fill(`"c§":1,`, 256<<10) + `"id":1}`))
	f.Add([]byte(`{"payload":` + testkit.Fill(`[`, 256<<10)))
	plan := &capture.Plan{Location: time.UTC}
	plan.Mapping = capture.Mapping{ID: "id", AggregateID: "key", Payload: "payload", Headers: "headers", CreatedAt: "at"}
	f.Fuzz(func(t *testing.T, content []byte) {
		testkit.LimitCost(t)
		var e event
		e.reset(0)
		if mapMessage(&e, plan, content); e.unmappable && !bytes.Equal(e.payload, content) || !e.unmappable && !json.Valid(content) {
			t.Errorf("%.100q has the payload %.100q", content, e.payload)
		}
	})
}
