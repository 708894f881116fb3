package awsiot

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A shadow is a device's document with the members desired and reported. The classic shadow is its main document.

const (
	// maxStateBytes bounds a shadow's state after an update.
	maxStateBytes = 8 << 10
	// maxLevels bounds the objects and arrays within each other in desired and in reported, those included.
	maxLevels = 8
	// maxShadowName bounds the name of a shadow.
	maxShadowName = 64
)

// A shadowCall is an operation on a shadow.
type shadowCall struct {
	devicedoc.Target
	operation string // get, update or delete
}

var shadowActions = map[string]devicepolicy.Action{"get": devicepolicy.GetDocument, "update": devicepolicy.UpdateDocument, "delete": devicepolicy.DeleteDocument}

func shadowPrefix(t devicedoc.Target) string {
	if t.Name == "" {
		return thingsPrefix + t.Device + "/shadow/"
	}
	return thingsPrefix + t.Device + "/shadow/name/" + t.Name + "/"
}

// shadowService returns the service of the levels behind shadow; nil if they are no request.
func shadowService(thing string, levels []string) topicService {
	c := shadowCall{Target: devicedoc.Target{Device: thing}, operation: levels[len(levels)-1]}
	if len(levels) == 3 && levels[0] == "name" {
		c.Name = levels[1]
	}
	if shadowActions[c.operation] == "" || len(levels) > 1 && c.Name == "" {
		return nil
	}
	return func(ctx context.Context, r topicRequest) error {
		response, token, err := c.make(ctx, r.fleet, r.Payload)
		switch store := r.fleet.Host.Documents(); {
		case deviceapi.IsUndecided(err):
			return err
		case err != nil:
			return store.Publish(ctx, thing, r.topic+rejected, func() []byte { return rejection(err, token) })
		case c.operation == "get": // NotifyOfDocument answers the others
			return store.Publish(ctx, thing, r.topic+accepted, response)
		}
		return nil
	}
}

// serveShadow returns the operation of the data API for an operation on a shadow.
func serveShadow(operation string) func(*call) (any, error) {
	return func(r *call) (any, error) {
		c := shadowCall{devicedoc.Target{Device: r.args[0], Name: r.query.Get("name")}, operation}
		if err := c.Check(); err != nil {
			return nil, err
		}
		right := deviceapi.Right{Action: shadowActions[operation], Resource: c.Device, Topic: shadowPrefix(c.Target) + operation}
		if c.Name != "" {
			right.Resource += "/" + c.Name
		}
		if operation == "get" {
			right.Replies = right.Topic + accepted
		}
		if err := r.Require(right); err != nil {
			return nil, err
		}
		response, _, err := c.make(r.ctx, r.Fleet, r.Content)
		if errors.Is(err, registry.ErrVersion) {
			return nil, &exception{"ConflictException", http.StatusConflict, err}
		}
		if err != nil {
			return nil, err
		}
		return jsondoc.Value(response()), nil
	}
}

// make carries out the call. It returns the request's token also with an error.
func (c shadowCall) make(ctx context.Context, f *fleet.Fleet, payload []byte) (response func() []byte, token string, err error) {
	e := devicedoc.Edit{Target: c.Target, MaxBytes: maxStateBytes}
	if err := c.parse(payload, &e); err != nil {
		return nil, e.Token, err
	}
	if len(c.Name) > maxShadowName {
		return nil, e.Token, invalid("the name of a shadow can have at most %d characters", maxShadowName)
	}
	var change *devicedoc.Change
	switch c.operation {
	case "get":
		var d devicedoc.Document
		d, err = f.Documents.Get(ctx, c.Target)
		response = func() []byte { return getResponse(d, e.Token) }
	case "update":
		change, err = f.Documents.Write(ctx, e)
		response = func() []byte { return updateResponse(change) }
	default:
		change, err = f.Documents.Delete(ctx, e)
		response = func() []byte { return deleteResponse(change) }
	}
	if errcode.CodeOf(err) == errcode.NotFound {
		err = errcode.Errorf(errcode.NotFound, "No shadow exists with name: '%s'", strings.TrimSuffix(c.Device+"~"+c.Name, "~")) // clients look for these words
	}
	return response, e.Token, err
}

// parse reads the token, the version and the state of a request.
func (c shadowCall) parse(payload []byte, e *devicedoc.Edit) error {
	if len(bytes.TrimSpace(payload)) == 0 && c.operation != "update" {
		return nil
	}
	const deepest = 4 * maxLevels // up to which the token of a request with too many levels is still found
	if len(payload) > maxPayload {
		return errcode.Wrapf(errcode.Invalid, devicedoc.ErrTooLarge, "a request can have at most %d bytes", maxPayload)
	}
	request, err := jsondoc.Parse(payload, deepest)
	switch {
	case errors.Is(err, jsondoc.ErrEncoding):
		return &exception{"UnsupportedDocumentEncodingException", http.StatusUnsupportedMediaType, invalid("Unsupported document encoding: the supported encoding is UTF-8")}
	case errors.Is(err, jsondoc.ErrTooDeep):
		return errTooDeep
	case err != nil || !request.IsObject():
		return invalid("Invalid JSON")
	}
	if v := request.Get("clientToken"); v != nil && !v.IsNull() {
		token, ok := v.Text()
		if !ok || len(token) > maxClientToken {
			return invalid("Invalid clientToken")
		}
		e.Token = token
	}
	if c.operation == "get" {
		return nil
	}
	if v := request.Get("version"); v != nil && !v.IsNull() {
		version, err := strconv.ParseUint(string(v), 10, 63)
		if err != nil {
			return invalid("Invalid version")
		}
		e.Version = &version
	}
	if c.operation == "update" {
		e.Patch, err = patchOf(request.Get("state"))
	}
	return err
}

var errTooDeep = invalid("JSON contains too many levels of nesting; maximum is %d", maxLevels)

// patchOf checks the state of an update.
func patchOf(state jsondoc.Value) (jsondoc.Value, error) {
	switch {
	case state == nil:
		return nil, invalid("Missing required node: state")
	case state.IsNull():
		return jsondoc.Value(`{"desired":null,"reported":null}`), nil
	case !state.IsObject():
		return nil, invalid("State node must be an object")
	}
	for name, section := range state.Members() {
		title := map[string]string{`"desired"`: "Desired", `"reported"`: "Reported"}[string(name)]
		if title == "" {
			return nil, invalid("State contains an invalid node: %.100s", name)
		}
		if !section.IsObject() && !section.IsNull() {
			return nil, invalid("%s node must be an object", title)
		}
		const inArray = false
		if err := checkNested(section, maxLevels, inArray); err != nil {
			return nil, err
		}
	}
	return state, nil
}

func checkNested(v jsondoc.Value, levels int, inArray bool) error {
	switch {
	case v.IsNull() && inArray:
		return invalid("Arrays cannot contain null")
	case levels == 0 && (v.IsObject() || v.IsArray()):
		return errTooDeep
	}
	for _, member := range v.Members() {
		if err := checkNested(member, levels-1, false); err != nil {
			return err
		}
	}
	for element := range v.Elements() {
		if err := checkNested(element, levels-1, true); err != nil {
			return err
		}
	}
	return nil
}

// NotifyOfDocument implements devicedoc.Notifier.
func (*Dialect) NotifyOfDocument(tx *document.Tx, c *devicedoc.Change) {
	prefix := shadowPrefix(devicedoc.Target{Device: c.Device, Name: c.Name})
	if c.After.Body == nil {
		tx.Notify(prefix+"delete"+accepted, func() []byte { return deleteResponse(c) })
		return
	}
	tx.Notify(prefix+"update"+accepted, func() []byte { return updateResponse(c) })
	// A report that leaves the difference as it was does not repeat it: a device that answers each delta with a report would never stop.
	if delta := deltaOf(c.After); delta != nil && (c.Patch.Get("desired") != nil || !bytes.Equal(delta, deltaOf(c.Before))) {
		tx.Notify(prefix+"update/delta", func() []byte { return deltaResponse(c, delta) })
	}
	tx.Notify(prefix+"update/documents", func() []byte { return documentsResponse(c) })
}

func deltaOf(d devicedoc.Document) jsondoc.Value {
	return jsondoc.Difference(d.Body.Get("desired"), d.Body.Get("reported"))
}

// sectionsOf returns the state of a shadow: its sections that are not empty, and a delta, which may be nil.
func sectionsOf(d devicedoc.Document, delta jsondoc.Value) jsondoc.Value {
	state := append(make([]byte, 0, len(d.Body)+len(delta)+len(`"delta":,`)), '{')
	add := func(name string, section jsondoc.Value) {
		if section.HasMembers() {
			state = append(jsondoc.AppendName(state, jsondoc.String(name)), section...)
		}
	}
	add("desired", d.Body.Get("desired"))
	add("reported", d.Body.Get("reported"))
	add("delta", delta)
	return append(state, '}')
}

func getResponse(d devicedoc.Document, token string) []byte {
	return endResponse(appendState(nil, sectionsOf(d, deltaOf(d)), sectionsOf(d, nil), d.Times, d.Version), time.Now(), token)
}

func updateResponse(c *devicedoc.Change) []byte {
	return endResponse(appendState(nil, c.Patch, c.Patch, strconv.AppendInt(nil, c.Time.Unix(), 10), c.After.Version), c.Time, c.Token)
}

// deltaResponse returns nil for a nil delta.
func deltaResponse(c *devicedoc.Change, delta jsondoc.Value) []byte {
	if delta == nil {
		return nil
	}
	return endResponse(appendState(nil, delta, delta, c.After.Times.Get("desired"), c.After.Version), c.Time, c.Token)
}

func deleteResponse(c *devicedoc.Change) []byte {
	return endResponse(strconv.AppendUint([]byte(`{"version":`), c.Before.Version, 10), c.Time, c.Token)
}

func documentsResponse(c *devicedoc.Change) []byte {
	appendDocument := func(dst []byte, d devicedoc.Document) []byte {
		if d.Body == nil {
			return append(dst, "null"...)
		}
		state := sectionsOf(d, nil)
		return append(appendState(dst, state, state, d.Times, d.Version), '}')
	}
	out := appendDocument([]byte(`{"previous":`), c.Before)
	return endResponse(appendDocument(append(out, `,"current":`...), c.After), c.Time, c.Token)
}

func rejection(err error, token string) []byte {
	status, text := deviceapi.StatusOf(err), err.Error()
	if e, ok := errors.AsType[*exception](err); ok {
		status = e.status
	} else if errors.Is(err, registry.ErrVersion) {
		text = "Version conflict"
	}
	out := strconv.AppendInt([]byte(`{"code":`), int64(status), 10)
	return endResponse(append(append(out, `,"message":`...), jsondoc.String(text)...), time.Now(), token)
}

// appendState begins an object with a state, the metadata of a part of that, and a version.
func appendState(dst []byte, state, described, times jsondoc.Value, version uint64) []byte {
	const expansion = 3 // of a typical state by its metadata
	dst = append(append(slices.Grow(dst, expansion*len(state)+2*maxClientToken), `{"state":`...), state...)
	dst = appendMetadata(append(dst, `,"metadata":`...), described, times)
	return strconv.AppendUint(append(dst, `,"version":`...), version, 10)
}

// appendMetadata appends a value whose leaves are replaced by their times. A number in the place of times applies to all below it.
func appendMetadata(dst []byte, v, times jsondoc.Value) []byte {
	switch {
	case v.IsObject():
		dst = append(dst, '{')
		cursor := times.Cursor()
		for name, member := range v.Members() {
			own := times
			if times.IsObject() {
				own = cursor.Seek(name)
			}
			dst = appendMetadata(jsondoc.AppendName(dst, name), member, own)
		}
		return append(dst, '}')
	case v.IsArray():
		dst = append(dst, '[')
		for element := range v.Elements() {
			dst = append(appendMetadata(dst, element, times), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	}
	return append(append(append(dst, `{"timestamp":`...), times...), '}')
}

// endResponse ends an object that has members.
func endResponse(dst []byte, now time.Time, token string) []byte {
	dst = strconv.AppendInt(append(dst, `,"timestamp":`...), now.Unix(), 10)
	if token != "" {
		dst = append(append(dst, `,"clientToken":`...), jsondoc.String(token)...)
	}
	return append(dst, '}')
}

func listNamedShadows(r *call) (any, error) {
	thing := r.args[0]
	if err := registry.CheckName(kindThing, thing); err != nil {
		return nil, err
	}
	all := shadowPrefix(devicedoc.Target{Device: thing, Name: "+"}) + "get" + accepted
	if err := r.Require(deviceapi.Right{Action: devicepolicy.ListDocuments, Resource: thing, Replies: all}); err != nil {
		return nil, err
	}
	names, err := r.Fleet.Documents.Names(r.ctx, thing)
	if err != nil {
		return nil, err
	}
	out, err := pageOfNames(r, "results", registry.Without(names, ""), plain)
	out["timestamp"] = time.Now().Unix()
	return out, err
}
