// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"encoding/binary"
	"testing"

	"github.com/nervix-go/nervix/plugins/textstream"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestColumnsOfTheNewestObject(t *testing.T) {
	t.Parallel()
	container := func(field string) string {
		header := textstream.AvroHeader([]byte(`{"type":"record","name":"r","fields":[{"name":"` + field + `","type":"long"}]}`))
		return string(textstream.AppendAvroBlock(header, header[len(header)-16:], 1, binary.AppendVarint(nil, 7)))
	}
	m := newMock(t)
	m.put("in/a", container("n"))
	m.putOld("in/b", container("former"))
	run := func(prefix, format, rest string) string {
		return nodes.Run(t, t.TempDir(), "sql", "CREATE CLIENT s TYPE S3 CONFIG {"+config(m.URL)+"};"+
			"CREATE TABLE t (LIKE SOURCE) FROM S3 s BUCKET 'mock' PREFIX '"+prefix+"' DECODE "+format+";"+rest).Must(t)
	}
	const total = "SELECT SUM(n) AS total FROM t"
	nodes.Contains(t, run("in/", "AVRO", total), `{"total":7}`)

	nodes.Lake(t)
	run("in/", "AVRO", "CREATE EMITTER e FROM t TO S3 s BUCKET 'mock' PREFIX 'out/' COMMIT EACH 1h ENCODE PARQUET")
	nodes.Contains(t, run("out/", "PARQUET", total), `{"total":7}`)
}

func TestQueryOfSampledObjects(t *testing.T) {
	t.Parallel()
	m := newMock(t)
	m.put("in/city=oslo/a", "n,m\n1,2\n")
	m.put("in/city=rome/b", "m,n\n3,4.5\n")
	s := nodes.NewWorkspace(t).Serve().Dial()
	s.CreateDomain("d")
	s.Do("CREATE CLIENT s TYPE S3 CONFIG {" + config(m.URL) + "}")
	s.Do("CREATE TABLE t (LIKE SOURCE) FROM S3 s BUCKET 'mock' PREFIX 'in/' FOLLOW DECODE CSV")
	nodes.Contains(t, s.Do("SELECT sum(n) AS n, max(city) AS city FROM t").Text, `{"n":5.5,"city":"rome"}`)
}
