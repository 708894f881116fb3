package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// A DocumentKey names a document of a device. The empty Name is the device's main document.
type DocumentKey struct{ VirtualHost, Device, Name string }

func (k DocumentKey) values(version *uint64) url.Values {
	return valuesOf("vhost", k.VirtualHost, "device", k.Device, "name", k.Name, "version", versionText(version))
}

// A Document is one version of a JSON object that belongs to a device.
type Document struct {
	Device string `json:"device"`
	// Name is empty for the main document.
	Name    string    `json:"name"`
	Version uint64    `json:"version"`
	Time    time.Time `json:"time"`
	// Body has every number with the digits that were written. The response to a change omits it.
	Body json.RawMessage `json:"body,omitempty" jsonschema:"type=object"`
}

// DocumentNames lists the documents of a device.
type DocumentNames struct {
	// Names are in their order. The empty name is the main document.
	Names []string `json:"names"`
}

// DocumentNames returns the names of a device's documents.
func (c *Client) DocumentNames(ctx context.Context, vhost, device string) ([]string, error) {
	out, err := ask[DocumentNames](ctx, c, http.MethodGet, "/v1/documents", valuesOf("vhost", vhost, "device", device), nil)
	return out.Names, err
}

// Document returns the current version of a document.
func (c *Client) Document(ctx context.Context, k DocumentKey) (Document, error) {
	return ask[Document](ctx, c, http.MethodGet, "/v1/document", k.values(nil), nil)
}

// MergeDocument merges a JSON object into a document, which it creates if necessary. A null removes its member (RFC 7386). The version,
// unless it is nil, must be the present one, or zero if the document must not exist; otherwise the error has the status 409.
func (c *Client) MergeDocument(ctx context.Context, k DocumentKey, patch json.RawMessage, version *uint64) (Document, error) {
	return ask[Document](ctx, c, http.MethodPost, "/v1/document", k.values(version), patch)
}

// ReplaceDocument is MergeDocument into an empty document.
func (c *Client) ReplaceDocument(ctx context.Context, k DocumentKey, body json.RawMessage, version *uint64) (Document, error) {
	return ask[Document](ctx, c, http.MethodPut, "/v1/document", k.values(version), body)
}

// DeleteDocument deletes a document. The version is as in MergeDocument.
func (c *Client) DeleteDocument(ctx context.Context, k DocumentKey, version *uint64) error {
	return c.do(ctx, http.MethodDelete, "/v1/document", k.values(version), nil)
}
