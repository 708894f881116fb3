//go:build faults

package cli

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
)

// asPreviousRelease makes a broker store secrets as plain text.
const asPreviousRelease = "INJECT=level 7"

func TestPlainSecretsLeaveTheDirectory(t *testing.T) {
	g := newGarden(t, asPreviousRelease)
	g.run(0, "", "links", "put", "hook", plantedHook)
	g.run(0, "", "links", "put", "gone", strings.ReplaceAll(plantedHook, "<", "<gone-"))
	g.run(0, "", "links", "delete", "gone", "--force")
	g.run(0, "", "queues", "declare", "q")
	for range 40 { // so that the journal has several segments
		g.run(0, "", "publish", "--queue", "q", strings.Repeat("x", 60_000))
	}
	g.run(0, "", "rules", "put", "rule", `{"sql": "SELECT * FROM 't'", "actions": [{"webhook": {"url": "http://HOOK/<rule-path>"}}]}`)
	g.publish()
	g.awaitUse(usedByHook...)
	g.send("GET", "/v1/definitions", "")
	g.run(0, "as plain text", "backup", filepath.Join(g.dir, "old"))
	g.stop()
	if !hasSecret(contentOf(t, g.data), "planted-password-secret") {
		t.Fatal("the old directory has no plain secret")
	}

	g.awaitUse()
	g.serve(t, g.data)
	g.run(0, "", "backup", filepath.Join(g.dir, "new"))
	g.awaitUse(append(usedByHook, "rule-path")...) // with the message that has waited
	g.stop()
	restored := t.TempDir()
	expect(t, 0, "messages: 4", "restore", "--verify", filepath.Join(g.dir, "new"))
	expect(t, 0, "", "restore", "--data", restored, filepath.Join(g.dir, "new"))
	g.search("the data directory", contentOf(t, g.data))
	g.search("the backup", contentOf(t, restored))
}

func TestPlainSecretsLeaveEveryMember(t *testing.T) {
	if testing.Short() {
		t.Skip("it restarts each member of a cluster, so only the long tier runs it")
	}
	name, value, _ := strings.Cut(asPreviousRelease, "=")
	t.Setenv(name, value)
	a, b, c := newCluster(t)
	a.expect(0, "", "links", "put", "l", `{"source": {"queue": "q"}, "target": {"urls": ["http://127.0.0.1:1/planted"]}}`)
	t.Setenv(name, "level 8")
	for _, m := range []*member{c, b, a} {
		m.expect(0, "", "links", "pause", "l")
		m.stop()
		if !bytes.Contains(contentOf(t, m.data), []byte("planted")) {
			t.Fatalf("%s has no plain secret before the upgrade", m.name)
		}
		m.launch().awaitReadiness("")
	}
	for _, m := range []*member{a, b, c} {
		m.await("no file of the journal has plain secrets any more")
	}
	b.expect(0, "", "links", "resume", "l")
	for _, m := range []*member{a, b, c} {
		m.kill()
		if bytes.Contains(contentOf(t, m.data), []byte("planted")) {
			t.Errorf("%s still has the plain secret", m.name)
		}
	}
}
