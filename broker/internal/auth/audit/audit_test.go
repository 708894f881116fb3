package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// A disk is an output that can be full, and that hangs until a channel is closed.
type disk struct {
	mu sync.Mutex
	bytes.Buffer
	size int // zero is unlimited
	hang chan struct{}
}

func (d *disk) Write(p []byte) (int, error) {
	if d.hang != nil {
		<-d.hang
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if room := d.size - d.Len(); d.size > 0 && room < len(p) {
		d.Buffer.Write(p[:room])
		return room, syscall.ENOSPC
	}
	return d.Buffer.Write(p)
}

func open(t *testing.T, c config.Audit, out *disk) Actor {
	l, err := Open(Options{Config: c, Stdout: out, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return Actor{Log: l}
}

// tally counts the records of a text by category and event. A record of losses has the weight of its count.
func tally(t *testing.T, text string) map[string]int {
	t.Helper()
	counts := make(map[string]int)
	for line := range strings.Lines(text) {
		var r struct {
			Time            time.Time
			Category, Event string
			Count           int
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		counts[r.Category+": "+r.Event] += max(r.Count, 1)
	}
	return counts
}

var filler = strings.Repeat("x", maxTextBytes)

func TestFloodOnAHungOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &disk{hang: make(chan struct{})}
		a := open(t, config.Audit{Stdout: true}, out)
		const flood = 10_000
		for range flood {
			if a.Login("login", "client", filler); a.Log.TakesRefusal(netip.IPv6Loopback()) {
				a.Refusal("refused", errors.New("no"))
			}
		}
		if a.Change("change"); !a.Log.TakesRefusal(netip.IPv4Unspecified()) {
			t.Error("one address hides the refusals of another")
		}
		a.Log.Close() // it gives up
		close(out.hang)
		synctest.Wait()
		n := tally(t, out.String())
		if lost := n["logins: records lost"]; n["changes: change"] != 1 || lost == 0 || n["logins: login"]+lost != flood || n["refusals: records lost"] != flood-maxRefusalsPerAddress {
			t.Error(n)
		}
	})
}

func TestPolicymakerDisplacesNoOtherChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		admin := open(t, config.Audit{Directory: dir, FileBytes: 64 << 10, Categories: []string{config.AuditChanges}}, nil)
		flooder, other := admin, admin
		flooder.User, flooder.Delegated, other.User, other.Delegated = "flooder", true, "other", true
		admin.Change("first")
		for range 1000 {
			flooder.Change("flood", "name", filler)
		}
		other.Change("last")
		admin.Log.Close()
		read := func(name string) map[string]int {
			text, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has no records
			return tally(t, string(text))
		}
		changes, overflow := read("changes.jsonl"), read("changes-overflow.jsonl.1")
		if changes["changes: first"] != 1 || changes["changes: last"] != 1 || changes["changes: flood"] == 0 || overflow["changes: flood"] == 0 {
			t.Errorf("the changes have %v, and their overflow has %v", changes, overflow)
		}
		if c := admin.Log.Counts(); len(c) != 1 || c[0].Written < 1002 || c[0].Lost > 0 {
			t.Errorf("the counts are %+v", c)
		}
	})
}

func TestQuotaCountsTheBytesOfAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := new(disk)
		a := open(t, config.Audit{Stdout: true, Categories: []string{config.AuditRefusals}}, out)
		peer := netip.MustParseAddr("2001:db8::")
		for range maxRefusals {
			peer = peer.Next()
			if a.Address = netip.AddrPortFrom(peer, 1).String(); a.Log.TakesRefusal(peer) {
				a.Refusal("refused", errors.New(filler), "client", filler)
			}
		}
		other := a.Log.TakesRefusal(netip.MustParseAddr("2001:db8:0:1::"))
		if a.Log.Close(); !other || out.Len() > 55<<10 {
			t.Errorf("one host has written %d bytes; room for another: %v", out.Len(), other)
		}
	})
}

func TestRecordsOutlastAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &disk{size: 150}
		a := open(t, config.Audit{Stdout: true, Categories: []string{config.AuditChanges}}, out)
		defer a.Log.Close()
		a.Visit()
		a.Change("change", "name", filler)
		synctest.Wait()
		out.mu.Lock()
		out.size = 0
		out.mu.Unlock()
		time.Sleep(retryInterval)
		synctest.Wait()
		if n, c := tally(t, out.String()), a.Log.Counts(); n["changes: change"] != 1 || c[0] != (Counts{Category: "changes", Written: 2, Failures: 1}) {
			t.Error(n, c)
		}
	})
}

func TestFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := config.Audit{Directory: t.TempDir(), FileBytes: 64 << 10, OldFiles: 2}
		path := func(name string) string { return filepath.Join(c.Directory, name) }
		read := func(name string) string { text, _ := os.ReadFile(path(name)); return string(text) }
		testfile.Write(t, path("changes.jsonl"), `{"torn`)
		a := open(t, c, nil)
		a.Change("change")
		for range 300 {
			a.Login("login", "client", filler)
		}
		synctest.Wait()
		if err := os.Remove(path("refusals.jsonl")); err != nil {
			t.Fatal(err)
		}
		a.Log.Close()
		logins := read("logins.jsonl.2") + read("logins.jsonl.1") + read("logins.jsonl")
		n := tally(t, logins+read("refusals.jsonl")+strings.TrimPrefix(read("changes.jsonl"), "{\"torn\n"))
		if len(logins) > 3*int(c.FileBytes) || read("logins.jsonl.3") != "" || n["logins: oldest file deleted"] != 3 || n["changes: change"] != 1 || n["refusals: log closed"] != 1 {
			t.Error(len(logins), n)
		}
	})
}

func TestValues(t *testing.T) {
	const token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
	for i, c := range []struct {
		value any
		want  string
	}{
		{"a\n\"\xff\x1b", `"a\n\"` + "\ufffd" + `\u001b"`},
		{"devices/" + token + "/up", `"devices/[hidden]/up"`},
		{"ldap_" + strings.ToLower(token), `"ldap_[hidden]"`},
		{"keyJournalOfTheWholeCompany.events", `"keyJournalOfTheWholeCompany.events"`},
		{map[string]string{"uri": "amqp://ann:secret@host"}, `{"uri":"amqp:[hidden]host"}`},
		{filler + "x", fmt.Sprintf(`"%s…"`, filler)},
		{strings.Repeat("<", maxTextBytes), `"` + strings.Repeat(`\u003c`, maxTextBytes/6) + `…"`},
		{"\n" + filler[3:] + "é", `"\n` + filler[3:] + `…"`},
		{make([]int, maxValueBytes), `"[too long]"`},
	} {
		if got := string(encodeValue(c.value)); got != c.want {
			t.Errorf("value %d has %d bytes: %.100s", i, len(got), got)
		}
	}
}
