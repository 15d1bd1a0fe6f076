// SPDX-License-Identifier: Apache-2.0

package rowsum

import (
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

func encoderFor(sqlType string) *Encoder {
	return NewEncoder(descriptor.ChecksumScan{Columns: []descriptor.SourceColumn{{Type: sqlType}}, Key: []int{0}})
}

func TestSpellings(t *testing.T) {
	// Semicolons separate different values, and bars the spellings of one.
	for sqlType, values := range map[string]string{
		"DECIMAL(9,2)": "1.5|1.50; 15; 150|150.00; NaN",
		"REAL":         "0.1|0.10000000149011612; 0|-0; Infinity|inf; NaN|nan",
		"BOOLEAN":      "t|1|true; f|0",
		"TIMESTAMP":    "2020-01-10|2020-01-10 00:00:00.000|2020-01-10T00:00:00Z|2020-01-09T22:00:00-02:00; 2020-01-10 00:00:00.1+00; infinity",
		"VARCHAR":      "; a; a ; 1.0; 1",
		"BIGINT[]":     `[1, null]|["1",null]; [1]; []; [9007199254740993]; [9007199254740992]`,
	} {
		e := encoderFor(sqlType)
		seen := map[string]string{string(e.AppendTexts(nil, [][]byte{nil})): "null"}
		for value := range strings.SplitSeq(values, "; ") {
			before := len(seen)
			for text := range strings.SplitSeq(value, "|") {
				seen[string(e.AppendTexts(nil, [][]byte{[]byte(text)}))] = value
			}
			if len(seen) != before+1 {
				t.Errorf("%s %q has %d new checksums", sqlType, value, len(seen)-before)
			}
		}
	}
}

func TestTimeSpellings(t *testing.T) {
	for _, c := range []struct{ sqlType, canonical, others string }{
		{"TIMESTAMP", "2024-05-04 23:02:03", "2024-05-05 01:02:03+02|2024-05-05T01:02:03+0200|2024-05-04 20:02:03 -03:00"},
		{"TIMESTAMP", "2021-05-05 10:00:00", "2021-05-05 10:00|2021-05-05t10:00:00z| 2021-05-05 10:00UTC|2021/5/5 10:00"},
		{"TIMESTAMP", "2021-05-05 10:00:00", "2021-05-05 12:00:00 Europe/Berlin"},
		{"TIMESTAMP", "9999-12-31 23:00:00.5", "9999-12-31 20:00:00.50 -03:00|9999-12-31 20:00:00.5-03"},
		{"TIMESTAMP", "0001-01-01", "0001-01-01 02:00+02|0001-01-01T00:00:00Z"},
		{"TIMESTAMP", "0000-00-00", "0000-00-00 00:00:00.000"},
		{"TIMESTAMP", "0044-03-15 00:00:00 BC", "0044-03-15 00:00:00 BC"},
		{"TIME", "09:30:00", "09:30|9:30:00.000000"},
		{"INTERVAL", "1 day 02:00:00", "1 day 2 hours"},
		{"INTERVAL", "1 year 2 months -3 days -00:00:01.5", "14 months -3 days -1.5 seconds"},
		{"DATE", "2024-05-05", "2024/5/5|2024-05-05T00:00:00Z|2024-05-05 01:02:03+02"},
	} {
		for text := range strings.SplitSeq(c.canonical+"|"+c.others, "|") {
			if got := parseType(c.sqlType).appendCanonical(nil, []byte(text)); string(got) != c.canonical {
				t.Errorf("the %s %q becomes %q, want %q", c.sqlType, text, got, c.canonical)
			}
		}
	}
	e := encoderFor("TIMESTAMP")
	if string(e.AppendTexts(nil, [][]byte{{}})) != string(e.AppendTexts(nil, [][]byte{nil})) {
		t.Error("an empty timestamp is not null")
	}
}

func TestParseKeys(t *testing.T) {
	for _, c := range []struct {
		sqlType        string
		stored         arrow.DataType
		valid, invalid string
	}{
		{"BIGINT", arrow.PrimitiveTypes.Int64, "-7", "x"},
		{"TIME", arrow.FixedWidthTypes.Time64us, "09:30:00.5", "x"},
		{"INTERVAL", arrow.FixedWidthTypes.MonthDayNanoInterval, "1 day 02:00:00", "x"},
		{"DECIMAL(38,2)", &arrow.Decimal128Type{Precision: 38, Scale: 2}, "-" + strings.Repeat("9", 36) + ".1", "0.001"},
		{"TIMESTAMP", arrow.FixedWidthTypes.Timestamp_ns, "1969-12-31 23:59:59.000001", "9999-12-31"},
		{"TIMESTAMP", arrow.FixedWidthTypes.Timestamp_us, "9999-12-31 23:59:59.999999", "2026-03-01 00:00:00.0000001"},
		{"TIMESTAMP", arrow.FixedWidthTypes.Timestamp_us, "infinity", "0044-03-15 00:00:00+00 BC"},
		{"TIMESTAMP", arrow.FixedWidthTypes.Timestamp_us, "-infinity", "x"},
		{"DATE", arrow.FixedWidthTypes.Date32, "0001-01-01", "infinity"},
		{"BIGINT[]", arrow.ListOf(arrow.PrimitiveTypes.Int64), `["1",null]`, "x"},
	} {
		keys := []string{string(AppendValue(nil, []byte(c.invalid))), "\x00", string(AppendValue(nil, []byte(c.valid)))}
		columns := ParseKeys(keys, []arrow.DataType{c.stored})
		key, _, _, err := CutEntry(encoderFor(c.sqlType).AppendRow(nil, columns, 1))
		if err != nil || columns[0].Len() != 2 || !columns[0].IsNull(0) || string(key) != keys[2] {
			t.Errorf("%s: got %v with the key %q, %v", c.sqlType, columns, key, err)
		}
	}
}

func FuzzAppendTimestamp(f *testing.F) {
	for _, micros := range []int64{0, -1, 10_500_000, 1_798_761_599_999_990, -62_135_596_800_000_000, 1 << 62} {
		f.Add(micros)
	}
	f.Fuzz(func(t *testing.T, micros int64) {
		at := time.UnixMicro(micros).UTC()
		if got, want := string(appendTimestamp(nil, at)), at.Format(time.RFC3339Nano); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func FuzzCutEntry(f *testing.F) {
	f.Add(encoderFor("VARCHAR").AppendTexts(nil, [][]byte{[]byte("a")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		key, _, rest, err := CutEntry(data)
		if err == nil && len(key)+checksumBytes+len(rest) >= len(data) {
			t.Errorf("%q has the key %q and the rest %q", data, key, rest)
		}
		_, _ = SplitKey(key, 2)
	})
}
