package drivers

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
)

func TestComparisonNamesTheKeyFormat(t *testing.T) {
	t.Parallel()
	for format, key := range map[string]func(n byte) (text string, sent []byte){
		"bytes": func(n byte) (string, []byte) { return hex.EncodeToString([]byte{0xff, n}), []byte{0xff, n} },
		"int64": func(n byte) (string, []byte) { return fmt.Sprint(n), binary.BigEndian.AppendUint64(nil, uint64(n)) },
		"int32": func(n byte) (string, []byte) { return fmt.Sprint(n), binary.BigEndian.AppendUint32(nil, uint32(n)) },
		"none":  func(n byte) (string, []byte) { return fmt.Sprint(n), nil },
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p := newOldProducer(t, []string{""})
			rows, sent := orderRows(p.name), map[string][]byte{}
			for i := range rows {
				rows[i].Record.Key, sent[rows[i].Record.Row] = key(byte(i % 4))
			}
			text, right := openComparison(t, p.destination("")), openComparison(t, p.destination("key_format: "+format))
			p.send(rows, func(r messages.Row, k *kgo.Record) { k.Key = sent[r.Record.Row] })
			expectDifferences(t, text, p.name, rows, "key 12 kafka.key_format "+format)
			expectDifferences(t, right, p.name, rows)
		})
	}
}

func TestComparisonCorrectsTheKeyFormatAndColumn(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	rows, wrongFormat := orderRows(p.name), openComparison(t, p.destination("key_format: int64"))
	p.send(rows, nil)
	expectDifferences(t, wrongFormat, p.name, rows, "unsendable 12 kafka.key_format text")

	p = newOldProducer(t, []string{""})
	rows, wrongColumn := orderRows(p.name), openComparison(t, p.destination(""))
	p.send(rows, func(r messages.Row, k *kgo.Record) { k.Key = []byte{0, 0, 0, r.Columns["tenant"][1] - '0'} })
	for _, row := range rows {
		row.Columns["shop_id"] = row.Columns["tenant"][1:]
	}
	for _, d := range expectDifferences(t, wrongColumn, p.name, rows, "key 12 table.key shop_id").Differences {
		if d.Fix.Advice != "also set kafka.key_format: int32" {
			t.Errorf("got %+v", d.Fix)
		}
	}
}

func TestComparisonSuggestsNoCurrentValue(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	c, err := config.Parse("outrider.yaml", []byte("sources: [{name: s, "+postgresSource+", table: {name: t, type: kind, header_columns: [tenant], published_at: at}}]\n"+
		"destinations: [{name: d, "+p.destination("")+"}]"), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	comparison, err := OpenComparison(t.Context(), c.Sources[0], c.Destinations[0], messages.Options{Wait: time.Nanosecond}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer comparison.Close(t.Context())
	rows := orderRows(p.name)
	for i := range rows { // as a mapping reads binary columns
		r := &rows[i].Record
		r.Type, r.Headers = hex.EncodeToString([]byte(r.Type)), map[string]string{"tenant": hex.EncodeToString([]byte(rows[i].Columns["tenant"]))}
	}
	p.send(rows, func(r messages.Row, k *kgo.Record) {
		addHeader(k, "tenant", r.Columns["tenant"])
		addHeader(k, "type", r.Columns["kind"])
	})
	for _, d := range expectDifferences(t, comparison, p.name, rows, "header 12 table.header_columns", "header 12 table.type").Differences {
		if !strings.Contains(d.Fix.Advice, "already set") {
			t.Errorf("got %+v", d.Fix)
		}
	}
}
