package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *Server) apply(w http.ResponseWriter, r *http.Request) error {
	options, err := applyOptions(r)
	if err != nil {
		return err
	}
	request, err := s.readApply(r)
	if err != nil {
		return err
	}
	results, err := s.Management.Apply(r.Context(), callerOf(r), request.Owner, request.Changes, options)
	if err != nil {
		return err
	}
	return answer(w, http.StatusOK, client.ApplyResponse{Incarnation: s.Hub.Incarnation(), Revision: s.Hub.Catalog().Revision(), Results: results})
}

func applyOptions(r *http.Request) (hub.ApplyOptions, error) {
	p := parametersOf(r)
	o := hub.ApplyOptions{DryRun: p.flag("dryRun")}
	return o, p.err
}

func (s *Server) readApply(r *http.Request) (client.ApplyRequest, error) {
	var request client.ApplyRequest
	if err := s.Management.MayApplyAnything(callerOf(r)); err != nil {
		return request, err
	}
	if err := applyBody.decode(r, &request); err != nil {
		return request, err
	}
	if len(request.Changes) > maxChanges {
		return request, failf(http.StatusRequestEntityTooLarge, "%d changes are more than %d: send fewer at a time", len(request.Changes), maxChanges)
	}
	return request, nil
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
	out.Objects = []object.Object{}
	return answerItems(w, out, func(yield func(object.Object) bool) {
		slices.Values(list)(func(o object.Object) bool { return yield(management.WithoutPasswords(o)) })
	})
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
func (s *Server) digest(w http.ResponseWriter, r *http.Request) error {
	kind, err := kindOf(r)
	if err != nil {
		return err
	}
	if _, err := s.awaitRevision(r, "revision"); err != nil {
		return err
	}
	out := client.Digests{Incarnation: s.Hub.Incarnation()}
	owner := r.URL.Query().Get("owner")
	if kind != "" {
		buckets, revision, err := s.Hub.Catalog().BucketDigests(owner, kind)
		if err != nil {
			return err
		}
		out.Revision = revision
		for _, d := range buckets {
			out.Buckets = append(out.Buckets, client.Digest(d))
		}
		return answer(w, http.StatusOK, out)
	}
	byKind, revision, err := s.Hub.Catalog().Digests(owner)
	if err != nil {
		return err
	}
	out.Revision, out.Kinds = revision, make(map[object.Kind]client.Digest, len(byKind))
	for k, d := range byKind {
		out.Kinds[k] = client.Digest(d)
	}
	return answer(w, http.StatusOK, out)
}
