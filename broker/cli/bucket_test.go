package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/bucket"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
)

const place = "s3://" + bucket.Name + "/shop"

func useBucket(t *testing.T) *bucket.Store {
	store := bucket.Start()
	t.Cleanup(store.Close)
	t.Setenv("AWS_ENDPOINT_URL_S3", store.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return store
}

// resultOf runs a command, and returns its --result, or its message if it fails.
func resultOf(t *testing.T, args ...string) (done archived, failure string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "result")
	var stdout, stderr bytes.Buffer
	if run(ofTests, append(args, "--result", file), &stdout, &stderr) != 0 {
		return done, stderr.String()
	}
	if text, err := os.ReadFile(file); err != nil || json.Unmarshal(text, &done) != nil {
		t.Fatalf("%v: result %s, %v", args, text, err)
	}
	return done, ""
}

func succeed(t *testing.T, args ...string) archived {
	t.Helper()
	done, failure := resultOf(t, args...)
	if failure != "" {
		t.Fatalf("%v: %s", args, failure)
	}
	return done
}

func backUp(p *process, more ...string) []string {
	return append([]string{"backup", "--url", "http://" + p.address("http"), "--user", "root:secret", place}, more...)
}

func TestRestoreIfAvailable(t *testing.T) {
	store := useBucket(t)
	dir := t.TempDir()
	if done := succeed(t, "restore", "--if-available", "--data", dir, place); done.Name != "" {
		t.Errorf("an empty bucket gives %+v", done)
	}
	p := serveSmall(t, dir)
	stored := succeed(t, backUp(p)...)
	p.stop()
	for _, flag := range []string{"--if-available", "--if-empty"} {
		if done := succeed(t, "restore", flag, "--data", dir, place); done.Name != "" {
			t.Errorf("%s replaces data by %+v", flag, done)
		}
	}
	dir = t.TempDir()
	for range 2 { // a later start of a pod reports the same
		if done := succeed(t, "restore", "--if-available", "--data", dir, place); done.Name != stored.Name {
			t.Errorf("an empty directory gets %+v, not %s", done, stored.Name)
		}
	}

	answering := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	for name, test := range map[string]struct{ endpoint, source string }{
		"a missing bucket":    {store.URL, "s3://other/shop"},
		"a missing backup":    {store.URL, place + "/turnstone-20200102T030000.000Z.tar.zst"},
		"a refusal":           {answering(http.StatusForbidden, "<Error><Code>AccessDenied</Code></Error>"), place},
		"the page of a proxy": {answering(http.StatusOK, "<html><body>down for maintenance</body></html>"), place},
	} {
		t.Setenv("AWS_ENDPOINT_URL_S3", test.endpoint)
		if _, failure := resultOf(t, "restore", "--if-available", "--data", t.TempDir(), test.source); failure == "" {
			t.Errorf("%s counts as an empty store", name)
		}
	}
}

func TestDataThatBeganEmptyIsNotPreferred(t *testing.T) {
	store := useBucket(t)
	kept := succeed(t, backUp(serveSmall(t, t.TempDir()))...)
	t.Setenv(variableBegan, time.Now().Format(time.RFC3339Nano))
	if found := succeed(t, "backup", "list", place); found.Earlier != kept.Name || found.Began.IsZero() || !kept.Began.IsZero() {
		t.Errorf("list finds %+v", found)
	}
	empty := serveSmall(t, t.TempDir())
	var last archived
	for range 2 {
		if last = succeed(t, backUp(empty, "--keep", "1")...); last.Earlier != kept.Name || !strings.Contains(last.Warning, "began empty") {
			t.Errorf("the backup of the empty broker gives %+v", last)
		}
	}
	if keys, want := store.Keys(), []string{"shop/" + kept.Name, "shop/" + last.Name, "shop/" + last.Name + ".unrelated"}; !slices.Equal(keys, want) {
		t.Errorf("the bucket has %v, not %v", keys, want)
	}
	if done := succeed(t, "restore", "--data", t.TempDir(), place); done.Name != kept.Name {
		t.Errorf("a restore takes %s, not %s", done.Name, kept.Name)
	}

	succeed(t, "backup", "delete", place+"/"+kept.Name)
	if _, failure := resultOf(t, "restore", "--if-available", "--data", t.TempDir(), place); !strings.Contains(failure, "name it, such as "+last.Name) {
		t.Errorf("with only such backups a restore says %q", failure)
	}
	last = succeed(t, backUp(empty, "--keep", "1")...)
	if done := succeed(t, "restore", "--data", t.TempDir(), place); done.Name != last.Name || last.Earlier != "" || last.Began.IsZero() {
		t.Errorf("without earlier backups a restore takes %s, after %+v", done.Name, last)
	}
}

func TestPinnedBackupStays(t *testing.T) {
	store := useBucket(t)
	p := serveSmall(t, t.TempDir())
	pinned := succeed(t, backUp(p, "--pin")...)
	last := succeed(t, backUp(p, "--keep", "1")...)
	if keys, want := store.Keys(), []string{"shop/" + pinned.Name, "shop/" + pinned.Name + ".pinned", "shop/" + last.Name}; !slices.Equal(keys, want) {
		t.Errorf("the bucket has %v, not %v", keys, want)
	}
	succeed(t, "backup", "delete", place+"/"+pinned.Name)
	if keys := store.Keys(); len(keys) != 1 {
		t.Errorf("after the deletion the bucket has %v", keys)
	}
}

// The backup is not encrypted, so the copy cannot read the link's password.
func TestCopyHoldsItsLinksAndLeavesTheBackups(t *testing.T) {
	store := useBucket(t)
	original := serveSmall(t, t.TempDir())
	link, _ := object.New(object.KindLink, "/", "in", object.LinkSpec{
		User: "root", Source: object.LinkEnd{URLs: []string{"amqp://" + closedport.Address()}, Username: "far", Password: "s3cret", Queue: "orders"}, Target: object.LinkEnd{Queue: "orders"},
	})
	if r, err := original.api("root", "secret").Apply(t.Context(), client.ApplyRequest{Owner: "test", Changes: []object.Change{{Object: link}}}); err != nil || r.Results[0].Outcome != object.Created {
		t.Fatalf("%#v, %v", r, err)
	}
	succeed(t, backUp(original, "--owner", "production/shop")...)
	original.stop()
	isHeld := func(p *process) bool {
		list, err := p.api("root", "secret").Objects(t.Context(), "", object.KindLink)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(list.Objects[0].Spec), `"held":true`)
	}

	dir := t.TempDir()
	if done := succeed(t, "restore", "--owner", "production/shop", "--data", dir, place); done.Held || isHeld(serveSmall(t, dir)) {
		t.Errorf("the same broker has its links held: %+v", done)
	}
	dir = t.TempDir()
	done := succeed(t, "restore", "--owner", "drill/shop", "--data", dir, place)
	drill := serveSmall(t, dir)
	if !done.Held || done.Owner != "production/shop" || !isHeld(drill) {
		t.Errorf("the copy runs its links: %+v", done)
	}
	before := store.Keys()
	if _, failure := resultOf(t, backUp(drill, "--owner", "drill/shop", "--keep", "1")...); !strings.Contains(failure, "has the backups of production/shop") || !slices.Equal(store.Keys(), before) {
		t.Errorf("the backup of the copy says %q, and leaves %v", failure, store.Keys())
	}

	if _, err := drill.api("root", "secret").Apply(t.Context(), client.ApplyRequest{Owner: "test", Changes: []object.Change{{Object: link}}}); err != nil {
		t.Fatal(err)
	}
	drill.stop()
	if isHeld(serveSmall(t, dir)) {
		t.Error("a link that was declared again is held after a restart")
	}
}
