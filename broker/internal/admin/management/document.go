package management

import (
	"context"
	"encoding/json"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// DocumentNames returns the names of a device's documents. The device need not be in the registry.
func (f *Fleet) DocumentNames(ctx context.Context, device string) (client.DocumentNames, error) {
	names, err := f.fleet.Documents.Names(ctx, device)
	if err != nil {
		return client.DocumentNames{}, err
	}
	return counted(f, client.DocumentNames{Names: append([]string{}, names...)})
}

// Document returns the current version of a document.
func (f *Fleet) Document(ctx context.Context, t devicedoc.Target) (client.Document, error) {
	d, err := f.fleet.Documents.Get(ctx, t)
	if err != nil {
		return client.Document{}, err
	}
	return counted(f, client.Document{Device: t.Device, Name: t.Name, Version: d.Version, Time: d.Time, Body: json.RawMessage(d.Body)})
}

// WriteDocument makes an edit whose patch is a text of JSON. The result has no body, because a writer need not be a reader.
func (e FleetEditor) WriteDocument(ctx context.Context, edit devicedoc.Edit, patch []byte) (_ client.Document, err error) {
	if edit.Patch, err = jsondoc.Parse(patch, devicedoc.MaxDepth); err != nil {
		return client.Document{}, registry.Invalid("cannot read the document: %v", err)
	}
	c, err := e.fleet.Documents.Write(ctx, edit)
	if err != nil {
		return client.Document{}, err
	}
	e.record("document written", edit.Name, "device", edit.Device, "version", c.After.Version)
	return client.Document{Device: edit.Device, Name: edit.Name, Version: c.After.Version, Time: c.After.Time}, nil
}

// DeleteDocument deletes a document. The version may be nil.
func (e FleetEditor) DeleteDocument(ctx context.Context, t devicedoc.Target, version *uint64) error {
	c, err := e.fleet.Documents.Delete(ctx, devicedoc.Edit{Target: t, Version: version})
	if err != nil {
		return err
	}
	e.record("document deleted", t.Name, "device", t.Device, "version", c.Before.Version)
	return nil
}
