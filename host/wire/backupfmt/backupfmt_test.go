// SPDX-License-Identifier: Apache-2.0

package backupfmt

import (
	"archive/tar"
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/test/kit/require"
)

// sample returns a small archive after change has seen its manifest.
func sample(t testing.TB, change func(*Manifest)) []byte {
	var body bytes.Buffer
	w := NewWriter(&body)
	add := func(s Section, content []byte) {
		s.Size = uint64(len(content))
		require.NoError(t, w.Add(s, bytes.NewReader(content)))
	}
	for _, name := range []ident.Domain{"..", "shop"} {
		w.Manifest.Domains = append(w.Manifest.Domains, Domain{Summary: Summary{Name: name, Cut: Exact}})
		add(Section{Kind: DefinitionsSection, Domain: name}, []byte("{}"))
	}
	add(Section{Kind: KeyedSection, Domain: "shop", Task: Task{Key: Key{Name: "w"}}}, AppendRecord(nil, []byte("key"), []byte("value")))
	add(Section{Kind: UsersSection}, []byte("[]"))
	require.NoError(t, w.Close())
	w.Manifest.Cluster = true
	change(&w.Manifest)
	return append(w.Manifest.Head(), body.Bytes()...)
}

func verify(archive []byte) (Report, error) {
	r, err := NewReader(bytes.NewReader(archive))
	if err != nil {
		return Report{}, err
	}
	return r.Verify()
}

func TestStandardTarReadsIt(t *testing.T) {
	// req: B-016 half: only the paths
	archive := sample(t, func(*Manifest) {})
	if report, err := verify(archive); err != nil || report.BLAKE3 != Digest(archive) || report.Bytes != uint64(len(archive)) {
		t.Fatalf("%+v, %v", report, err)
	}
	var names []string
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		names = append(names, h.Name)
	}
	if len(names) != 8 || names[0] != "MANIFEST" || !slices.Contains(names, "domains/000002-shop/0000002-keyed") {
		t.Errorf("the entries are %q", names)
	}
}

func TestChangedBytesAreDamage(t *testing.T) {
	// req: B-015
	archive := sample(t, func(*Manifest) {})
	for at := 0; at < len(archive); at += 13 {
		changed := bytes.Clone(archive)
		changed[at] ^= 3
		for _, bad := range [][]byte{changed, archive[:at]} {
			if _, err := verify(bad); fault.CodeOf(err) != fault.BackupDamaged {
				t.Fatalf("byte %d of %d: %v", at, len(bad), err)
			}
		}
	}
}

func TestManifestMustMatch(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Manifest)
		want   fault.Code
	}{
		"later format":     {func(m *Manifest) { m.Format++ }, fault.BackupNewer},
		"unknown kind":     {func(m *Manifest) { m.Sections[2].Kind = "later" }, fault.BackupNewer},
		"optional kind":    {func(m *Manifest) { m.Sections[2].Kind, m.Sections[2].Optional = "later", true }, ""},
		"unlisted":         {func(m *Manifest) { m.Sections = slices.Delete(m.Sections, 2, 3) }, fault.BackupDamaged},
		"missing":          {func(m *Manifest) { m.Sections = append(m.Sections, m.Sections[2]) }, fault.BackupDamaged},
		"reordered":        {func(m *Manifest) { slices.Reverse(m.Sections) }, fault.BackupDamaged},
		"oversized":        {func(m *Manifest) { m.Sections[2].Size = MaxSectionBytes + 1 }, fault.BackupDamaged},
		"malformed record": {func(m *Manifest) { m.Sections[2].Kind = PositionsSection }, fault.BackupDamaged},
		"repeated domain":  {func(m *Manifest) { m.Domains[0].Name = "shop" }, fault.BackupDamaged},
		"users of domain":  {func(m *Manifest) { m.Cluster = false }, fault.BackupDamaged},
	} {
		if _, err := verify(sample(t, c.change)); fault.CodeOf(err) != c.want {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// A restore relies on these checks: it subtracts from the generation and slices checkpoints.
func TestValidation(t *testing.T) {
	for name, change := range map[string]func(*Manifest){
		"running without a generation": func(m *Manifest) { m.Domains[0].Running = true },
		"checkpoint without revision":  func(m *Manifest) { m.Sections[2].Kind = CheckpointsSection },
		"unlisted at the end": func(m *Manifest) {
			m.Sections = m.Sections[:3]
			m.Sections[0].Kind, m.Sections[0].Optional = "later", true
			m.Cluster, m.Domains = false, m.Domains[1:]
		},
	} {
		if _, err := verify(sample(t, change)); fault.CodeOf(err) != fault.BackupDamaged {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i, r := range []Request{
		{},
		{Backup: &Backup{}, Restore: &Restore{}},
		{Backup: &Backup{WithoutState: true, WithoutPause: true}},
		{Backup: &Backup{Domain: "a/b"}},
		{Restore: &Restore{As: "d"}},
		{Restore: &Restore{WithoutState: true, WithoutSourceOffsets: true}},
		{Restore: &Restore{OnExistingUser: "keep"}},
	} {
		if r.Invalid() == "" {
			t.Errorf("request %d is accepted", i)
		}
	}
}

func FuzzArchive(f *testing.F) {
	archive := sample(f, func(*Manifest) {})
	f.Add(archive)
	f.Add([]byte(`{"format":1,"domains":[{"name":"d","cut":"none"}],"sections":[{"kind":"definitions","domain":"d"}]}`))
	f.Add(AppendRecord(nil, []byte("key"), []byte("value")))
	f.Fuzz(func(t *testing.T, input []byte) {
		if _, err := verify(input); err != nil && fault.CodeOf(err) == "" {
			t.Errorf("an error without a code: %v", err)
		}
		// Digests would keep the fuzzer from reaching these.
		if m, _, err := parseManifest(append([]byte(manifestMagic+Digest(input)+"\n"), input...)); err == nil {
			_, _ = m.Select("")
		}
		_ = ReadRecords(&Section{Kind: KeyedSection}, input, func(_, _ []byte) error { return nil })
		var r Request
		if ReadFrame(bytes.NewReader(input), MaxRequestBytes, &r) == nil {
			_ = r.Invalid()
		}
	})
}
