package dynsec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// importedKey is the parameter that marks the end of an import. A second import would bring back the clients that were deleted since.
var importedKey = object.Key{Kind: object.KindGlobalParameter, Name: "dynamic_security_imported"}

// HasImported reports whether Import has come to its end.
func HasImported(h *hub.Hub) bool {
	_, has := h.Catalog().Get(importedKey)
	return has
}

// Import creates the objects of ReadFile that do not exist, and returns the users that it leaves alone because they exist and differ. It
// continues an interrupted import, and several nodes may run it at a time.
func Import(ctx context.Context, h *hub.Hub, by audit.Actor, objects []object.Object) (kept []string, err error) {
	for len(objects) > 0 && !HasImported(h) {
		n := min(batchSize, len(objects))
		if objects[n-1].Kind == object.KindUser {
			n++ // its permission
		}
		// Each batch expects that there is no mark, so a slow node changes nothing after another node has finished.
		mark := object.Change{Object: object.Object{Key: importedKey}, Delete: object.DeleteAlways, IfRevision: new(uint64)}
		if n == len(objects) {
			mark.Delete, mark.Spec = "", encode(object.GlobalParameterSpec{Value: encode(true)})
		}
		changes, others, err := missing(h, objects[:n])
		if err == nil {
			err = apply(ctx, h, by, append(changes, mark), hub.ApplyOptions{})
		}
		switch {
		case err == nil:
			objects, kept = objects[n:], append(kept, others...)
		case !errors.Is(err, errChanged):
			return nil, err
		}
	}
	return kept, nil
}

// missing returns the creations of the objects that do not exist, and the users that exist and differ.
func missing(h *hub.Hub, objects []object.Object) (changes []object.Change, others []string, err error) {
	for _, o := range objects {
		switch present, exists := h.Catalog().Get(o.Key); {
		case o.Kind == object.KindPermission && slices.Contains(others, o.Name):
		case !exists:
			changes = append(changes, object.Change{Object: o, IfRevision: new(uint64)})
		case bytes.Equal(o.Spec, present.Spec):
		case o.Kind == object.KindRole:
			return nil, nil, fmt.Errorf("%s exists and differs: rename it in the file, or start without the file and delete it", o.Key)
		default:
			others = append(others, o.Name)
		}
	}
	return changes, others, nil
}
