package idfile

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const first, second = "0190163d-8694-739b-aea5-966c26f8ad91", "0190163d-8694-739b-aea5-966c26f8ad92"

var expand = strings.NewReplacer("<1>", first, "<2>", second).Replace

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(expand(text))) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func TestParse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ file, want string }{
		"plain":              {"<1>\n7\n", "[<1> 7] [1 2]"},
		"CR":                 {"<1>\r<2>\r", "[<1> <2>] [1 2]"},
		"by hand":            {"\ufeff# rows; all\r\n\"3\",\r\n\r\n '4'\u00a0\n  # end", "[3 4] [2 4]"},
		"UTF-16":             {inUTF16(binary.LittleEndian, "\ufeffid\tnote\r\n<1>\t확인\r\n"), "[<1>] [2]"},
		"UTF-16BE":           {inUTF16(binary.BigEndian, "\ufeff3\n4"), "[3 4] [1 2]"},
		"end-of-file mark":   {"3\r\n4\r\n\x1a", "[3 4] [1 2]"},
		"header":             {"id,note\n<1>,checked\n<2>,\"a, b\nc\"\n7,\n,\n", "[<1> <2> 7] [2 3 5]"},
		"title":              {"sep=;\nFailed orders, May;;\n;;\nAmount;Event ID;id\n1,5;<1>;3\n2,5;<2>;4\n", "[<1> <2>] [5 6]"},
		"no header":          {"<1>,3\n<2>,4\n", "[<1> <2>] [1 2]"},
		"second column":      {"ok,<1>\nok,<2>\n", "[<1> <2>] [1 2]"},
		"Windows-1252 notes": {"3;gepr\xfcft\n4;gepr\xfcft\n", "[3 4] [1 2]"},
		"text in a formula":  {"=\"3\"\n=\"4\"\n", "[3 4] [1 2]"},
		"one line":           {"3, 4, 5", "[3 4 5] [1 1 1]"},
		"psql":               {" id | note\n----+-----\n  3 | a, b\n  4 | c\n(2 rows)\n", "[3 4] [3 4]"},
		"mysql":              {"+----+\n| id |\n+----+\n|  3 |\n+----+\n", "[3] [4]"},
		"text IDs":           {"order 1\n\"a,b\"\n", "[order 1 a,b] [1 2]"},
	} {
		list, err := Parse([]byte(expand(c.file)), 3)
		if got := fmt.Sprint(list.IDs, list.Lines); err != nil || got != expand(c.want) {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestParseNamesTheProblem(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"id,note\n":                  "contains no IDs",
		"# none\n":                   "contains no IDs",
		"1\n2\n3\n4\n":               "more than 3 IDs",
		strings.Repeat("1\n", 100):   "more than 3 IDs",
		"1,<1>\n2,<2>\n":             "cannot tell which column",
		"a,100\nb,200\n":             "cannot tell which column",
		"id,note\n3,ok\n,lost\n":     `line 3: ",lost" is not an ID`,
		"3\n1.23457E+15\n":           "line 2: \"1.23457E+15\" is not an ID: a spreadsheet has rounded it",
		"3,\"open\n4,ok\n":           "line 1: a quote is not closed",
		"3\n\xfc\n":                  "line 2",
		strings.Repeat("x", 256):     "more than 255 bytes",
		"PK\x03\x04\x14\x00":         "save the sheet as CSV",
		"\xff\xfe\x00\x003\x00\x00 ": "save it as UTF-8",
		"3\x00\n\x004\x00":           "UTF-16 with a byte order mark",
		"\x003\x00\n\x004":           "UTF-16 with a byte order mark",
		"\xff\xfe1\x002":             "is not an ID: it is not UTF-8 text",
	} {
		if _, err := Parse([]byte(expand(file)), 3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", file, err, want)
		}
	}
}

func TestParseRefusesAHeaderWithoutAnIDColumn(t *testing.T) {
	t.Parallel()
	for _, file := range []string{
		"order_id\n3\n4\n",
		"order_id,note\n3,ok\n",
		"주문,비고\n3,ok\n4,ok\n",
		"order_id,2024\n3,ok\n4,ok\n",
		"note,customer\nok,<1>\nok,<2>\n",
		"Failed orders\norder_id;note\n3;ok\n",
		" order_id \n----------\n 3\n(1 row)\n",
		"order_id\nA-1\nA-2\n",
		"note,Order ID\nok,A-1\n",
		"orderId\nA-1\n",
	} {
		list, err := Parse([]byte(expand(file)), 5)
		if err == nil || !strings.Contains(err.Error(), "event_id, task_id, row_id, id") {
			t.Errorf("%q: got %v, %v; want an error with the accepted headers", file, list.IDs, err)
		}
	}
}

func TestValuesAreLimited(t *testing.T) {
	t.Parallel()
	if _, err := Parse([]byte("1"+strings.Repeat(",", maxSeparators+1)), 10); err == nil || !strings.Contains(err.Error(), "more than 4000000 values") {
		t.Errorf("got %v", err)
	}
}

func FuzzParse(f *testing.F) {
	const limit = 100_000
	f.Add([]byte("name;event_id\r\n\"a\"\"b\";7\n"))
	for _, unit := range []string{"§\n", "§,", "a,", "\n", `"`, "\"\n\","} {
		f.Add([]byte(testkit.Fill(unit, 256<<10)))
	}
	f.Add([]byte(testkit.Fill(",", 2*maxSeparators)))
	f.Fuzz(func(t *testing.T, data []byte) {
		testkit.LimitCost(t)
		if list, err := Parse(data, limit); err == nil && (len(list.IDs) == 0 || len(list.IDs) > limit || len(list.Lines) != len(list.IDs)) {
			t.Errorf("%.100q has %d IDs on %d lines", data, len(list.IDs), len(list.Lines))
		}
	})
}
