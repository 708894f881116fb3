package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// TestOpenAPI generates openapi.json from the routes. With -update, as in "make generate", it writes the file.
func TestOpenAPI(t *testing.T) {
	a, types := newAPI(t), newSchemas(t)
	a.want(t, object.KindPermission, "/", "root", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	paths := make(map[string]anyObject)
	for tag, routes := range map[string][]route{"broker": a.brokerRoutes(), "profiles": a.profileRoutes(), "management": a.managementRoutes(), "fleets": a.fleetRoutes()} {
		for _, r := range routes {
			if paths[r.path] == nil {
				paths[r.path] = anyObject{}
			}
			paths[r.path][strings.ToLower(r.method)] = a.describe(t, types, tag, r)
		}
	}
	refusal := anyObject{"description": statusesText, "content": anyObject{"application/json": anyObject{"schema": types.of(reflect.TypeFor[client.Error]())}}}
	text, err := json.MarshalIndent(anyObject{
		"openapi": "3.1.0",
		"info": anyObject{
			"title": "Turnstone admin API", "version": "1", "license": anyObject{"name": "Apache-2.0", "identifier": "Apache-2.0"},
			"description": "Declarative administration of a Turnstone broker. This document is generated from the broker's routes.",
		},
		"security":   []anyObject{{"basic": []any{}}, {"bearer": []any{}}, {"certificate": []any{}}, {"cookie": []any{}}},
		"paths":      paths,
		"components": anyObject{"securitySchemes": securitySchemes, "responses": anyObject{"Error": refusal}, "schemas": types.named},
	}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "openapi.json", []byte(strings.ReplaceAll(string(text), "#/$defs/", "#/components/schemas/")+"\n"))
}

const statusesText = "400: the request is invalid. 401: there is no valid login. 403: the user lacks the tag or the permission, or a web page of another origin asks. " +
	"404: the object does not exist, or the user may not see it. 409: the object has other settings, a condition does not hold, or a limit is reached. " +
	"413: the body is too long. 415: the body must be application/json. 429: a rate limit is exceeded. " +
	"503: the broker is starting or stopping, has an alarm, or cannot store the change."

var securitySchemes = map[string]map[string]string{
	"basic":       {"type": "http", "scheme": "basic", "description": "A user with a tag: management, policymaker, monitoring or administrator."},
	"bearer":      {"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": "A token of a login source, whose user has such a tag."},
	"certificate": {"type": "mutualTLS", "description": "A client certificate whose common name, or else first DNS or mail name, is such a user."},
	"cookie":      {"type": "apiKey", "in": "cookie", "name": "turnstone-ID", "description": "Set by POST /v1/login. ID differs by broker and address."},
}

// describe returns the Operation Object of a route.
func (a *api) describe(t *testing.T, types *schemas, tag string, r route) anyObject {
	if r.doc == "" {
		t.Errorf("%s %s has no summary", r.method, r.path)
	}
	summary, more, _ := strings.Cut(r.doc+". ", ". ")
	if r.need != nothing && r.need != anyTag {
		more = fmt.Sprintf("It needs the tag %s. %s", r.need, more)
	}
	success := anyObject{"description": "OK", "content": anyObject{cmp.Or(r.mediaType, "application/json"): anyObject{"schema": types.of(r.out)}}}
	o := anyObject{"summary": summary, "tags": []string{tag}, "responses": anyObject{"200": success, "default": anyObject{"$ref": "#/components/responses/Error"}}}
	if more = strings.TrimSpace(more + r.rights); more != "" {
		o["description"] = more
	}
	if r.need == nothing {
		o["security"] = []any{}
	}
	if len(r.headers) > 0 {
		headers := anyObject{}
		for _, h := range r.headers {
			headers[h.name] = anyObject{"description": h.doc, "schema": types.of(h.typ)}
		}
		success["headers"] = headers
	}
	if r.in != reflect.TypeFor[none]() {
		content := anyObject{"application/json": anyObject{"schema": types.of(r.in)}}
		if r.takesForm {
			content["multipart/form-data"] = anyObject{"schema": anyObject{"type": "object", "description": "A form whose field file has the body; refused from browsers."}}
		}
		o["requestBody"] = anyObject{"required": true, "content": content}
	}
	var parameters []anyObject
	if strings.HasSuffix(r.path, "{vhost}") {
		parameters = append(parameters, anyObject{"name": "vhost", "in": "path", "required": true, "schema": anyObject{"type": "string"}})
	}
	for _, p := range r.query {
		schema := types.of(p.typ)
		if p.name == "sort" {
			schema.Enum = a.sortFields(t, r.path)
		}
		parameters = append(parameters, anyObject{"name": p.name, "in": "query", "description": p.doc, "required": p.isRequired, "schema": schema})
	}
	if parameters != nil {
		o["parameters"] = parameters
	}
	return o
}

// sortFields returns the fields that a list names when it refuses another one.
func (a *api) sortFields(t *testing.T, path string) (fields []any) {
	_, body := a.call(t, http.MethodGet, path+"?sort=unknown", "root", "", "")
	list := regexp.MustCompile(`the fields are \[(.+)\]`).FindStringSubmatch(body)
	if list == nil {
		t.Fatalf("%s names no fields to sort by: %s", path, body)
	}
	for field := range strings.FieldsSeq(list[1]) {
		fields = append(fields, field)
	}
	return fields
}
