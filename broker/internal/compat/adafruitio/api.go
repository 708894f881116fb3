package adafruitio

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// rights are what a route needs on the topic of the feed or the group in its path.
type rights uint8

const (
	reads rights = 1 << iota
	writes
	edits = reads | writes // the response shows what was there
)

// A route is an operation below /api/v2/USER.
type route struct {
	needs rights
	serve func(*call) (any, error)
}

var routes = pathmux.New("/api/v2/*/", map[string]route{
	"POST inherit":        {0, inherit},
	"GET feeds":           {0, listFeeds},
	"POST feeds":          {0, withBody("feed", createFeed)},
	"GET feeds/*":         {reads, getFeed},
	"PUT feeds/*":         {edits, withBody("feed", updateFeed)},
	"DELETE feeds/*":      {edits, deleteFeed},
	"GET feeds/*/details": {reads, getDetails},

	"GET feeds/*/data":        {reads, listData},
	"POST feeds/*/data":       {writes, withBody("datum", postValue)},
	"POST feeds/*/data/batch": {writes, withBody("data", postBatch)},
	"GET feeds/*/data/chart":  {reads, compat.With((*call).chartParameters, getChart)},
	"GET feeds/*/data/retain": {reads, getRetained},
	"GET feeds/*/data/*":      {reads, getValue},
	"PUT feeds/*/data/*":      {edits, compat.With((*call).id, updateValue)},
	"DELETE feeds/*/data/*":   {edits, compat.With((*call).id, deleteValue)},

	"GET groups":           {0, listGroups},
	"POST groups":          {0, withBody("group", createGroup)},
	"GET groups/*":         {reads, getGroup},
	"PUT groups/*":         {edits, updateGroup},
	"DELETE groups/*":      {edits, compat.With((*call).namedGroup, deleteGroup)},
	"GET groups/*/feeds":   {reads, compat.With((*call).namedGroup, listMembers)},
	"POST groups/*/feeds":  {writes, withBody("feed", createFeed)},
	"POST groups/*/add":    {writes, changeMember(true)},
	"POST groups/*/remove": {writes, changeMember(false)},
	"POST groups/*/data":   {writes, withBody("", postToGroup)},
})

// Routes returns the method and the path of each route.
func Routes() []string { return routes.List() }

// pathOf returns the user in the path of a request, and the segments behind it. The Python library sends empty ones.
func pathOf(r *deviceapi.Request) (user string, rest []string) {
	path := slices.DeleteFunc(slices.Clone(r.Path), func(segment string) bool { return segment == "" })
	if len(path) < 3 || path[0] != "api" || path[1] != "v2" {
		return "", nil
	}
	return path[2], path[3:]
}

// keyParameter has the key of a request without the header X-AIO-Key.
const keyParameter = "x-aio-key"

// Prove implements deviceapi.Dialect. The key is the password of the user in the path.
func (d *Dialect) Prove(r *deviceapi.Request) (endpoint.LogIn, error) {
	query := r.URL.Query()
	key := cmp.Or(r.Header.Get("X-Aio-Key"), query.Get(keyParameter), query.Get("X-AIO-Key"))
	user, _ := pathOf(r)
	if key == "" || user == "" {
		return nil, nil
	}
	return func(ctx context.Context, c auth.Credentials) (*auth.Access, error) {
		c.User, c.Password = user, key
		return d.fleets.LogIn(ctx, c)
	}, nil
}

// A call is a request with its route.
type call struct {
	account
	request    *deviceapi.Request
	query      url.Values
	key, topic string // of the feed or the group in the path; empty for none
	last       string // segment of the path
	response   deviceapi.Response
	memory     *budget.Account
	listed     int // see reserve
}

// Serve implements deviceapi.Dialect.
func (d *Dialect) Serve(r *deviceapi.Request) (deviceapi.Response, error) {
	user, path := pathOf(r)
	c := &call{account: d.account(r.Context(), r.Fleet, user, r.Access), request: r, query: r.URL.Query()}
	if err := mayUse(r.Access, user); err != nil && user != "" {
		return c.response, err
	}
	m, err := c.find(path)
	if err == nil {
		err = d.checkOwner(c.account)
	}
	if err != nil {
		return c.response, err
	}
	c.memory = d.fleets.Hub().Budget().Open(budget.Requests, r.Access.Account())
	defer c.memory.Close()
	out, err := m.Route.serve(c)
	if err != nil {
		return c.response, err
	}
	if r.Method != http.MethodGet && !strings.HasSuffix(m.Pattern, "/data") && !strings.HasSuffix(m.Pattern, "/batch") { // values are messages
		r.Actor.Change("feeds changed", "vhost", d.vhost, "operation", m.Pattern, "name", c.topic)
	}
	if out != nil {
		c.response.Body = deviceapi.Marshal(out)
	}
	return c.response, nil
}

// find returns the route of a path, if the peer has the rights for it.
func (c *call) find(path []string) (_ *pathmux.Match[route], err error) {
	if len(path) > 4 && path[0] == ofGroups && path[2] == ofFeeds { // a feed by its name in a group
		key, err := c.memberNamed(keyOf(path[1]), path[3])
		if err != nil {
			return nil, err
		}
		path = append([]string{ofFeeds, key}, path[4:]...)
	}
	method := c.request.Method
	if method == http.MethodPatch {
		method = http.MethodPut
	}
	m := routes.Find(method, append([]string{"api", "v2", c.user}, path...))
	if m == nil || c.user == ofTime || strings.ContainsAny(c.user, "/+#") {
		return nil, errcode.Errorf(errcode.NotFound, "Turnstone does not serve %.16s %.256s", c.request.Method, c.request.URL.Path)
	}
	if len(path) == 1 {
		return m, nil
	}
	c.key, c.last = keyOf(path[1]), path[len(path)-1]
	c.topic = place{user: c.user, kind: path[0], key: c.key}.canonical()
	if err = checkKey(path[0], c.key); err == nil && m.Route.needs&reads != 0 {
		err = c.mayRead(c.topic)
	}
	if err == nil && m.Route.needs&writes != 0 {
		err = c.mayWrite(c.topic)
	}
	return m, err
}

// withBody returns an operation that decodes the body for a function.
func withBody[T any](wrapper string, serve func(*call, T) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		var in T
		if err := c.decode(wrapper, &in); err != nil {
			return nil, err
		}
		return serve(c, in)
	}
}

// decode reads a body in JSON or a form. The fields may be wrapped in an object with a name, or be written NAME[FIELD].
func (c *call) decode(wrapper string, into any) error {
	body := bytes.TrimSpace(c.request.Content)
	kind, parameters, _ := mime.ParseMediaType(c.request.Header.Get("Content-Type")) // empty after an error
	if kind != "application/json" && !json.Valid(body) || len(body) == 0 {
		form, err := formOf(body, parameters["boundary"])
		if err != nil {
			return registry.Invalid("the body must be JSON or a form")
		}
		fields := make(map[string]string)
		for name := range form {
			fields[strings.TrimSuffix(strings.TrimPrefix(name, wrapper+"["), "]")] = form.Get(name)
		}
		body = deviceapi.Marshal(fields)
	}
	var outer map[string]json.RawMessage
	if json.Unmarshal(body, &outer) == nil && outer[wrapper] != nil {
		body = outer[wrapper]
	}
	if err := json.Unmarshal(body, into); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return registry.Invalid("%s cannot be of the type %s", cmp.Or(wrong.Field, "the body"), wrong.Value)
		}
		return registry.Invalid("cannot use the body: %v", err)
	}
	return nil
}

// formOf returns the fields of a form. One with a boundary has parts, as "curl -F" sends them.
func formOf(body []byte, boundary string) (url.Values, error) {
	if boundary == "" {
		return url.ParseQuery(string(body))
	}
	form, err := multipart.NewReader(bytes.NewReader(body), boundary).ReadForm(int64(len(body))) // no part goes to a file
	if err != nil {
		return nil, err
	}
	return form.Value, nil
}

func (c *call) checkSameKey(sent *text) error {
	if sent != nil && keyOf(string(*sent)) != c.key {
		return registry.Invalid("the key %q cannot change", c.key)
	}
	return nil
}

// reserve counts the memory of an item in a list that has no pages.
func (c *call) reserve(item any) error {
	const maxListBytes, copies = 16 << 20, 3
	size := len(deviceapi.Marshal(item))
	if c.listed += size; c.listed > maxListBytes {
		return errcode.Errorf(errcode.TooMany, "the list has more than %d bytes: ask for single feeds", maxListBytes)
	}
	return c.memory.Take(int64(copies*size), "a list of feeds")
}

// charge counts values in the rate of the user, which its messages over MQTT use too. A batch may run into debt.
func (c *call) charge(values int) error {
	r := c.access.Rates().User
	limit := rate.Limit{Messages: r.MessagesPerSecond, Bytes: r.BytesPerSecond}
	if !limit.Limits() {
		return nil
	}
	if !c.access.UserLimiter().Allow(limit, len(c.request.Content)) {
		return errcode.Errorf(errcode.TooFast, "%s", throttled(c.access))
	}
	c.access.UserLimiter().Reserve(limit, max(values-1, 0), 0)
	return nil
}

func errMissing(noun, key string) error {
	return errcode.Errorf(errcode.NotFound, "there is no %s %q", noun, key)
}

// Refuse implements deviceapi.Dialect.
func (*Dialect) Refuse(err error) deviceapi.Response {
	status := deviceapi.StatusOf(err)
	if errors.Is(err, auth.ErrCredentials) {
		status = http.StatusUnauthorized
	} else if status == http.StatusBadRequest {
		status = http.StatusUnprocessableEntity
	}
	return deviceapi.Response{Status: status, Body: deviceapi.Marshal(map[string]string{"error": err.Error()})}
}
