// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// inEachReader runs a test for the source of text formats and for that of Parquet. encode returns an
// object with the rows from..to.
func inEachReader(t *testing.T, test func(t *testing.T, source func(clauses string) string, encode func(from, to int) string)) {
	t.Parallel()
	t.Run("JSON", func(t *testing.T) {
		t.Parallel()
		test(t, func(clauses string) string { return reader("mock", clauses) }, rows)
	})
	t.Run("Parquet", func(t *testing.T) {
		t.Parallel()
		nodes.Lake(t)
		source := func(clauses string) string { return strings.Replace(reader("mock", clauses), "JSON", "PARQUET", 1) }
		test(t, source, func(from, to int) string {
			m, dir := newMock(t), t.TempDir()
			nodes.WriteFile(t, dir+"/in", []byte(rows(from, to)))
			run(t, dir, program(config(m.URL), strings.Replace(fromFile, "FOLLOW", "", 1),
				strings.Replace(writer("mock", "1h"), "JSON", "PARQUET", 1))).Must(t)
			return m.written()[0]
		})
	})
}

func TestForbiddenObjectIsReadOnceAllowed(t *testing.T) {
	inEachReader(t, func(t *testing.T, source func(string) string, encode func(from, to int) string) {
		m, p := newMock(t), startNode(t)
		m.put("in/a", encode(3, 3))
		m.put("in/b", encode(1, 2))
		var allowed atomic.Bool
		var refusals atomic.Int64
		m.handle(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/a") && !allowed.Load() {
				refusals.Add(1)
				http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
				return
			}
			m.serve(w, r)
		})
		p.Do(program(config(m.URL), "CREATE SCHEMA problem (text STRING)", "CREATE RELAY problems SCHEMA problem UNBRANCHED",
			source("FOLLOW")+" ON MESSAGE ERROR SEND TO problems SET text = error.message", toFile,
			"CREATE EMITTER reporter FROM problems TO FILE 'problems' ENCODE TEXT", "START"))
		awaitOutput(t, p, rows(1, 2))
		p.AwaitDescribed("INGESTOR reader", "403 AccessDenied")
		problems := func() string { return p.Node.Read(t, "problems") }
		nodes.Eventually(t, "the object is requested again", func() bool { return refusals.Load() >= 3 && problems() != "" })
		allowed.Store(true)
		awaitOutput(t, p, rows(1, 3))
		if got := problems(); strings.Count(got, "403 AccessDenied") != 1 {
			t.Errorf("want one message error, got %q", got)
		}
	})
}

func TestArchivedObjectsAreNotRequested(t *testing.T) {
	inEachReader(t, func(t *testing.T, source func(string) string, encode func(from, to int) string) {
		m, p := newMock(t), startNode(t)
		m.put("in/old1", encode(2, 2))
		m.put("in/old2", encode(3, 3))
		m.put("in/recent", encode(1, 1))
		var restored, aged atomic.Bool
		var refusals atomic.Int64
		m.handle(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/old") && !restored.Load() {
				refusals.Add(1)
				http.Error(w, "<Error><Code>InvalidObjectState</Code></Error>", http.StatusForbidden)
				return
			}
			if r.FormValue("list-type") == "" {
				m.serve(w, r)
				return
			}
			class, archived := "<StorageClass>GLACIER</StorageClass>", "<Key>in/old"
			if aged.Load() {
				archived = "<Key>in/"
			}
			if restored.Load() {
				class += "<RestoreStatus><IsRestoreInProgress>false</IsRestoreInProgress></RestoreStatus>"
			}
			listing := httptest.NewRecorder()
			m.serve(listing, r)
			deep := strings.Replace(class, "GLACIER", "DEEP_ARCHIVE", 1)
			if !strings.Contains(class, "RestoreStatus") {
				deep += "<RestoreStatus><IsRestoreInProgress>true</IsRestoreInProgress></RestoreStatus>"
			}
			classes := strings.NewReplacer("<Key>in/old2", deep+"<Key>in/old2", archived, class+archived)
			_, _ = io.WriteString(w, classes.Replace(listing.Body.String()))
		})
		p.Do(program(config(m.URL), source("FOLLOW"), toFile, "START"))
		awaitOutput(t, p, rows(1, 1))
		p.AwaitDescribed("INGESTOR reader", "2 are in an archive storage class")
		aged.Store(true) // an object that was read keeps its position
		refused, listings := refusals.Load(), m.listings.Load()
		nodes.Eventually(t, "more listings", func() bool { return m.listings.Load() > listings+3 })
		if refusals.Load() != refused {
			t.Fatal("an archived object was requested again")
		}
		restored.Store(true)
		awaitOutput(t, p, rows(1, 3))
		m.awaitListings(t)
		awaitOutput(t, p, rows(1, 3))
	})
}

func TestObjectThatTheServiceDecompresses(t *testing.T) {
	t.Parallel()
	m, dir := newMock(t), t.TempDir()
	var stored bytes.Buffer
	compressor := gzip.NewWriter(&stored)
	_, _ = io.WriteString(compressor, rows(1, 5000))
	nodes.NoError(t, compressor.Close())
	m.put("in/a", stored.String())
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Expires", "0")
		if r.FormValue("list-type") != "" || r.Header.Get("Accept-Encoding") == "gzip" {
			m.serve(w, r)
			return
		}
		w.Header().Set("Last-Modified", "Tue, 01 Jan 2030 00:00:00 GMT")
		_, _ = io.WriteString(w, rows(1, 5000))
	})
	done := run(t, dir, program(config(m.URL), reader("mock", ""), toFile))
	if got := string(nodes.ReadFile(t, dir+"/out")); done.Code != 0 || got != rows(1, 5000) {
		t.Fatalf("%d bytes: %+v", len(got), done)
	}
}

func TestRemovedObjectIsNoLongerUnread(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("in/corrupt", "\x1f\x8b\x08 not gzip")
	p.Do(program(config(m.URL), reader("mock", "FOLLOW")+" ON MESSAGE ERROR WARN", toFile, "START"))
	isUnread := func() bool { return strings.Contains(p.Ingestor("reader").Text, "unread") }
	nodes.Eventually(t, "the object is listed as unread", isUnread)
	m.put("in/corrupt", "")
	nodes.Eventually(t, "the entry is cleared", func() bool { return !isUnread() })
}
