package server

import (
	"bytes"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

func TestEncryptionKeyFile(t *testing.T) {
	c := config.Config{DataDir: t.TempDir()}
	fails := func(c config.Config, create bool, part string) {
		t.Helper()
		if _, err := newEncryptionKeys(c).Read(create); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want %q", err, part)
		}
	}
	fails(c, false, "is missing")
	member := c
	member.Cluster.Listen = "127.0.0.1:0"
	named := c
	named.Auth.EncryptionKeyFile = filepath.Join(c.DataDir, "named")
	fails(named, true, "no such file")
	if err := os.WriteFile(named.Auth.EncryptionKeyFile, []byte("short\n"), compat.PrivateFile); err != nil {
		t.Fatal(err)
	}
	fails(named, true, "fewer than 32")

	made, err1 := newEncryptionKeys(c).Read(true)
	read, err2 := newEncryptionKeys(member).Read(true)
	info, err3 := os.Stat(filepath.Join(c.DataDir, encryptionKeyFile))
	if err := errors.Join(err1, err2, err3); err != nil || !bytes.Equal(made[0], read[0]) || info.Mode() != compat.PrivateFile {
		t.Errorf("the generated file is not private, or does not last: %v", err)
	}
}

func TestKeysOutliveARestart(t *testing.T) {
	panics.Watch(t)
	c, disk, key := config.Default(), vfs.NewMemory(), sas.NewKey()
	c.DataDir, c.Storage.Shards, c.Storage.SegmentBytes, c.Limits.MessageBytes = t.TempDir(), 1, 1<<20, 1<<10
	var h *hub.Hub
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func() (err error) {
		h, err = hub.Open(hub.Options{Config: c, FS: disk, Dir: "journal", Logger: slog.New(slog.DiscardHandler), EncryptionKeys: newEncryptionKeys(c)})
		return err
	}
	put := func(want object.Outcome, kind object.Kind, vhost, name string, spec any) {
		t.Helper()
		o, err := object.New(kind, vhost, name, spec)
		check(err)
		results, err := h.Apply(t.Context(), "", []object.Change{{Object: o}}, hub.ApplyOptions{})
		if check(err); results[0].Outcome != want {
			t.Fatalf("got %+v, want %s", results[0], want)
		}
	}
	check(open())
	defer func() { check(h.Close(t.Context())) }()
	put(object.Refused, object.KindUser, "", "app", object.UserSpec{PrimaryKey: key, SecondaryKey: "short"})
	put(object.Created, object.KindUser, "", "app", object.UserSpec{PrimaryKey: key})
	put(object.Unchanged, object.KindUser, "", "app", object.UserSpec{PrimaryKey: key})
	put(object.Updated, object.KindUser, "", "app", object.UserSpec{Description: "keeps its key"})
	put(object.Created, object.KindPermission, "/", "app", object.PermissionSpec{})
	stored, _ := h.Catalog().Get(object.Key{Kind: object.KindUser, Name: "app"})
	if bytes.Contains(stored.Spec, []byte(key)) {
		t.Errorf("the key is stored in %s", stored.Spec)
	}
	// The signature is of the host "host" until the year 2096, with this key.
	const ruleKey, token = "the-key-of-the-rule", "SharedAccessSignature sr=host&sig=0x79kYrnfq6CT3HSYwmbpLVbda1j1tK%2F417MOdqYiF4%3D&se=4000000000&skn=rule"
	ruleOf := func(entity string) object.Arguments {
		sealed, err := h.SharedAccess().Seal("/", entity, ruleKey)
		check(err)
		return object.Arguments{object.Metadata: map[string]any{object.AccessKeys: []any{map[string]any{"name": "rule", "rights": []any{"Send"}, "primary": sealed}}}}
	}
	put(object.Created, object.KindQueue, "/", "Queue", object.QueueSpec{Durable: true, Arguments: ruleOf("Queue")})
	put(object.Created, object.KindExchange, "/", "Topic", object.ExchangeSpec{Type: "fanout", Durable: true, Arguments: ruleOf("Topic")})

	check(h.Close(t.Context()))
	check(open())
	_, err := h.SharedAccess().VerifyKey(t.Context(), auth.Credentials{}, "app", key)
	check(err)
	for _, entity := range []string{"Queue", "Topic"} {
		g, err := h.SharedAccess().Verify(t.Context(), auth.Credentials{}, token, entity)
		if check(err); (g.Access.Write(auth.OnExchange, "") == nil) != (entity == "Queue") {
			t.Errorf("%s is taken for the other kind", entity)
		}
	}
}

func TestSelfSignedCertificateStaysWhileItFits(t *testing.T) {
	dir := t.TempDir()
	certificateFor := func(addresses ...netip.AddrPort) string {
		err := ensureSelfSigned(dir, addresses)
		content, unread := os.ReadFile(filepath.Join(dir, selfSignedFile))
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	amqp, health := netip.MustParseAddrPort("[::]:5672"), netip.MustParseAddrPort("192.0.2.7:5300")
	if one, two := certificateFor(amqp), certificateFor(amqp, health); one == two || certificateFor(health) != two {
		t.Error("the certificate must change for a new port, and only then")
	}
}
