package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *Server) apply(r *request) (out client.ApplyResponse, err error) {
	if err := s.Management.MayApplyAnything(r.caller); err != nil {
		return out, err
	}
	var in client.ApplyRequest
	if err := applyBody.decode(r.http, &in); err != nil {
		return out, err
	}
	if len(in.Changes) > maxChanges {
		return out, failf(http.StatusRequestEntityTooLarge, "%d changes are more than %d: send fewer at a time", len(in.Changes), maxChanges)
	}
	results, err := s.Management.Apply(r.context(), r.caller, in.Owner, in.Changes, hub.ApplyOptions{DryRun: r.dryRun})
	return client.ApplyResponse{Incarnation: s.Hub.Incarnation(), Revision: s.Hub.Catalog().Revision(), Results: results}, err
}

func (s *Server) objects(w http.ResponseWriter, r *http.Request) error {
	kind, err := kindOf(r)
	if err != nil {
		return err
	}
	buckets, err := bucketsOf(r, kind)
	if err != nil {
		return err
	}
	if _, err := s.awaitRevision(r, "revision"); err != nil {
		return err
	}
	out := client.ObjectList{Incarnation: s.Hub.Incarnation()}
	var list []object.Object
	if owner := r.URL.Query().Get("owner"); buckets == nil {
		list, out.Revision = s.Hub.Catalog().List(owner, kind)
	} else {
		list, out.Revision = s.Hub.Catalog().Select(owner, kind, buckets)
	}
	if err := callerOf(r).Reserve(int64(len(list))*int64(unsafe.Sizeof(object.Object{})), "a list"); err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(o object.Object) bool { return definitions.IsRecord(o.Key) })
	out.Objects = []object.Object{}
	return answerItems(w, out, management.Map(slices.Values(list), management.WithoutPasswords))
}

// kindOf reads the parameter kind, which may be missing.
func kindOf(r *http.Request) (object.Kind, error) {
	kind := object.Kind(r.URL.Query().Get("kind"))
	if kind != "" && kind.Rank() == len(object.AllKinds) {
		return "", failf(http.StatusBadRequest, "kind %q does not exist; there are %v", kind, object.AllKinds)
	}
	return kind, nil
}

// bucketsOf reads the parameter buckets, numbers with commas between; nil when it is missing.
func bucketsOf(r *http.Request, kind object.Kind) (map[int]bool, error) {
	raw := r.URL.Query().Get("buckets")
	if raw == "" {
		return nil, nil
	}
	if kind == "" {
		return nil, failf(http.StatusBadRequest, "buckets requires a kind, such as kind=%s", object.KindQueue)
	}
	out := make(map[int]bool)
	for part := range strings.SplitSeq(raw, ",") {
		n, err := strconv.Atoi(part)
		if err != nil || n < 0 || n >= object.Buckets {
			return nil, failf(http.StatusBadRequest, "buckets: %q is not a number from 0 to %d", part, object.Buckets-1)
		}
		out[n] = true
	}
	return out, nil
}

// digest responds with the digests of all kinds, or the digests of the buckets of one kind.
func (s *Server) digest(r *request) (out client.Digests, err error) {
	kind, err := kindOf(r.http)
	if err != nil {
		return out, err
	}
	if _, err := s.awaitRevision(r.http, "revision"); err != nil {
		return out, err
	}
	out.Incarnation = s.Hub.Incarnation()
	if kind != "" {
		buckets, revision, err := s.Hub.Catalog().BucketDigests(r.parameters.Get("owner"), kind)
		out.Revision = revision
		for _, d := range buckets {
			out.Buckets = append(out.Buckets, client.Digest(d))
		}
		return out, err
	}
	byKind, revision, err := s.Hub.Catalog().Digests(r.parameters.Get("owner"))
	out.Revision, out.Kinds = revision, make(map[object.Kind]client.Digest, len(byKind))
	for k, d := range byKind {
		out.Kinds[k] = client.Digest(d)
	}
	return out, err
}
