package hub_test

import (
	"context"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// plainFleets checks nothing, and has each object appear as a counter.
type plainFleets struct{ hub.Fleets }

func (plainFleets) Apply(_ context.Context, _ string, changes []object.Change, _ bool, next func([]object.Change) ([]object.Result, error)) ([]object.Result, error) {
	return next(changes)
}

func (plainFleets) Translate(o *object.Object) []document.Document {
	return []document.Document{{Key: document.Key{Collection: counters, Owner: o.Name}, Body: o.Spec}}
}
func (plainFleets) TableOf(string) string { return "" }
func (plainFleets) Changed(document.Key)  {}

func (b *bench) servePlainFleets() {
	b.hub.SetFleets(plainFleets{})
	b.host.Documents().SetTranslator(plainFleets{})
}

func (b *bench) expectDeclared(name string, want bool) {
	b.Helper()
	found, err := b.host.Documents().Has(document.Key{Collection: counters, Owner: name})
	if found != want || err != nil {
		b.Fatalf("document %s: found %v, %v", name, found, err)
	}
	if !want {
		return
	}
	if _, err := count(b.Context(), b.host, name, 0); errcode.CodeOf(err) != errcode.Precondition {
		b.Fatalf("a change of document %s: %v", name, err)
	}
}

func TestDeclaredDocumentsAreOnEveryNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for _, n := range f.nodes {
			n.servePlainFleets()
		}
		f.nodes[1].want(object.KindDevice, "/", "kept", object.DeviceSpec{})
		f.nodes[1].want(object.KindDevice, "/", "gone", object.DeviceSpec{})
		for _, n := range f.nodes {
			n.expectDeclared("gone", true)
		}
		f.nodes[2].outcomes(object.Deleted, deletion(object.KindDevice, "/", "gone", object.DeleteIfEmpty))
		for _, n := range f.nodes {
			n.expectDeclared("gone", false)
		}
	})
}

func TestDeclaredDocumentsAreInBackups(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.servePlainFleets()
	b.want(object.KindDevice, "/", "kept", object.DeviceSpec{})
	restored := open(t, b.restoredDisk(), small())
	restored.servePlainFleets()
	restored.expectDeclared("kept", true)
}
