package httpapi

import (
	"bytes"
	"cmp"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// definitionsOf is where RabbitMQ's tools look for the definitions of one virtual host, whose name follows.
const definitionsOf = "/api/definitions/"

// hostOf returns the virtual host whose definitions are meant; empty is all of them.
func hostOf(r *http.Request) string { return cmp.Or(r.PathValue("vhost"), r.URL.Query().Get("vhost")) }

func (s *Server) exportDefinitions(w http.ResponseWriter, r *http.Request) error {
	vhost := hostOf(r)
	if vhost != "" {
		if _, err := s.Hub.VirtualHost(vhost); err != nil {
			return failf(http.StatusNotFound, "%v", err)
		}
	}
	all, _ := s.Hub.Catalog().List("", "")
	all = slices.DeleteFunc(all, s.Hub.IsSuspended) // an import would make them as an administrator
	if err := callerOf(r).Reserve(exportSize(all, vhost), "an export"); err != nil {
		return err
	}
	opens := r.URL.Query().Get("secrets") == "true" // for a migration, whose target has another key
	for i := range all {
		var err error
		switch o := all[i]; {
		case opens && o.Kind.HasSecrets() && (vhost == "" || o.VirtualHost == vhost):
			all[i], err = s.Hub.Secrets().Open(o)
		case catalog.HasPlainSecrets(&o): // the cluster has yet to seal them
			all[i] = management.WithoutPasswords(o)
		}
		if err != nil {
			return err
		}
	}
	file, err := definitions.Export(all, vhost, s.Version)
	if err != nil {
		return err
	}
	details := []any{"vhost", vhost}
	if opens {
		details = append(details, "secrets", true)
	}
	callerOf(r).Audit().Change("definitions exported", details...)
	SetJSON(w)
	w.Write(file) //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}

// exportSize estimates the memory of an export, which decodes the objects and writes all of them into one text.
func exportSize(all []object.Object, vhost string) int64 {
	size := int64(len(all)) * int64(unsafe.Sizeof(object.Object{}))
	for i := range all {
		if o := &all[i]; vhost == "" || o.VirtualHost == vhost {
			size += decodedSize(o.Spec, strictJSON) - levelCost + byteCost*int64(len(o.VirtualHost)+len(o.Name))
		}
	}
	return size
}

func (s *Server) importDefinitions(w http.ResponseWriter, r *http.Request) error {
	p := parameters{Values: r.URL.Query()}
	options := hub.ApplyOptions{DryRun: p.flag("dryRun"), KeepGuest: true}
	discard := p.flag("discard")
	if p.err != nil {
		return p.err
	}
	file, err := readDefinitions(r)
	if err != nil {
		return err
	}
	imported, err := definitions.Import(file, hostOf(r))
	if err != nil {
		return failf(http.StatusBadRequest, "%v", err)
	}
	imported.Caller = callerOf(r).User()
	usersBefore, _ := s.Hub.Catalog().Users()
	report, err := s.Management.Import(r.Context(), callerOf(r), imported, options, discard)
	if err != nil {
		return err
	}
	if !options.DryRun {
		callerOf(r).Audit().Change("definitions imported", "vhost", hostOf(r), "created", report.Created, "updated", report.Updated)
	}
	if usersBefore == 0 && imported.HasUsers() {
		report.Translated = append(report.Translated, definitions.FirstUsers)
	}
	if users, administrators := s.Hub.Catalog().Users(); users > 0 && administrators == 0 {
		report.Skipped = append(report.Skipped, definitions.Locked)
	}
	switch {
	case s.API != nil && below(r.URL.Path, "/api"):
		s.API.Imported(w, report)
		return nil
	case r.URL.Query().Get("strict") == "true" && len(report.Failures()) > 0:
		return answer(w, http.StatusUnprocessableEntity, report)
	}
	return answer(w, http.StatusOK, report)
}

// readDefinitions reads the body, which is JSON or a form with the field "file". Any web page can post a form with the
// password that a browser remembers, so forms of browsers are refused.
func readDefinitions(r *http.Request) ([]byte, error) {
	t, parameters, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	form := t == "multipart/form-data"
	if err != nil || t != "application/json" && !form {
		return nil, failf(http.StatusUnsupportedMediaType, "Content-Type must be application/json or multipart/form-data")
	}
	if form && (r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "") {
		return nil, failf(http.StatusForbidden, "forms of web pages are refused: send the file as application/json")
	}
	file, err := definitionsBody.read(r)
	if err == nil {
		err = definitionsBody.reserve(r, decodedSize(file, looseJSON), "decoded definitions")
	}
	if err == nil && form {
		return formFile(file, parameters["boundary"])
	}
	return file, err
}

// formFile returns the field "file" of a form.
func formFile(form []byte, boundary string) ([]byte, error) {
	parts := multipart.NewReader(bytes.NewReader(form), boundary)
	for {
		part, err := parts.NextPart()
		if err != nil {
			return nil, failf(http.StatusBadRequest, "form has no field \"file\" with the definitions: %v", err)
		}
		if part.FormName() != "file" {
			continue
		}
		file, err := io.ReadAll(part)
		if err != nil {
			return nil, failf(http.StatusBadRequest, "read field \"file\" of the form: %v", err)
		}
		return file, nil
	}
}
