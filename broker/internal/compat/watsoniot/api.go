package watsoniot

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A route is an operation below /api/v0002.
type route struct {
	status int
	serve  func(*call) (any, error)
	// byTopic has the rights on topics decide, instead of fleet.MayManage.
	byTopic bool
}

const devicePath = "device/types/*/devices/*"

var routes = pathmux.New("/api/v0002/", map[string]route{
	"POST " + devicePath + "/events/*":              {http.StatusOK, publishing(ofEvents), true},
	"POST application/types/*/devices/*/events/*":   {http.StatusOK, publishing(ofEvents), true},
	"POST application/types/*/devices/*/commands/*": {http.StatusOK, publishing(ofCommands), true},
	"GET " + devicePath + "/events":                 {http.StatusOK, lastEvents, true},
	"GET " + devicePath + "/events/*":               {http.StatusOK, lastEvents, true},

	"GET device/types":      {http.StatusOK, listTypes, false},
	"POST device/types":     {http.StatusCreated, deviceapi.WithBody(createType), false},
	"GET device/types/*":    {http.StatusOK, getType, false},
	"PUT device/types/*":    {http.StatusOK, deviceapi.WithBody(updateType), false},
	"DELETE device/types/*": {http.StatusNoContent, deleteType, false},

	"GET device/types/*/devices":  {http.StatusOK, listDevices, false},
	"POST device/types/*/devices": {http.StatusCreated, deviceapi.WithBody(createDevice), false},
	"GET " + devicePath:           {http.StatusOK, getDevice, false},
	"PUT " + devicePath:           {http.StatusOK, deviceapi.WithBody(updateDevice), false},
	"DELETE " + devicePath:        {http.StatusNoContent, deleteDevice, false},
	"GET bulk/devices":            {http.StatusOK, listDevices, false},
	"POST bulk/devices/add":       {http.StatusCreated, deviceapi.WithBody(addDevices), false},
	"POST bulk/devices/remove":    {http.StatusCreated, deviceapi.WithBody(removeDevices), false},

	"GET " + devicePath + "/mgmt":               {http.StatusOK, getManagement, false},
	"GET " + devicePath + "/location":           {http.StatusOK, getLocation, false},
	"PUT " + devicePath + "/location":           {http.StatusOK, deviceapi.WithBody(putLocation), false},
	"GET " + devicePath + "/diag/logs":          {http.StatusOK, logs.list, false},
	"POST " + devicePath + "/diag/logs":         {http.StatusCreated, deviceapi.WithBody(logs.post), false},
	"DELETE " + devicePath + "/diag/logs":       {http.StatusNoContent, logs.delete, false},
	"GET " + devicePath + "/diag/logs/*":        {http.StatusOK, logs.list, false},
	"DELETE " + devicePath + "/diag/logs/*":     {http.StatusNoContent, logs.delete, false},
	"GET " + devicePath + "/diag/errorCodes":    {http.StatusOK, errorCodes.list, false},
	"POST " + devicePath + "/diag/errorCodes":   {http.StatusCreated, deviceapi.WithBody(errorCodes.post), false},
	"DELETE " + devicePath + "/diag/errorCodes": {http.StatusNoContent, errorCodes.delete, false},

	"GET mgmt/requests":                    {http.StatusOK, listRequests, false},
	"POST mgmt/requests":                   {http.StatusAccepted, deviceapi.WithBody(createRequest), false},
	"GET mgmt/requests/*":                  {http.StatusOK, compat.With((*call).job, (*call).showRequest), false},
	"DELETE mgmt/requests/*":               {http.StatusNoContent, deleteRequest, false},
	"GET mgmt/requests/*/deviceStatus":     {http.StatusOK, compat.With((*call).job, listOutcomes), false},
	"GET mgmt/requests/*/deviceStatus/*/*": {http.StatusOK, getOutcome, false},
})

// Routes returns the method and the path of each route.
func Routes() []string { return routes.List() }

// match returns the route of a request; nil if there is none.
func match(r *deviceapi.Request) *pathmux.Match[route] {
	path := pathmux.TrimSlash(r.Path)
	if len(path) > 0 && path[0] == "" { // the domain ends with a slash, as in client.env
		path = path[1:]
	}
	if slices.Contains(path, "") {
		return nil
	}
	return routes.Find(r.Method, path)
}

// A call is a request with its route.
type call struct {
	*deviceapi.Request
	dialect *Dialect
	ctx     context.Context
	args    []string
	status  int // of success
}

// device returns the device that the path begins with.
func (c *call) device() deviceID { return deviceID{c.args[0], c.args[1]} }

// arg returns an argument; an empty text if the route has fewer.
func (c *call) arg(i int) string {
	if i >= len(c.args) {
		return ""
	}
	return c.args[i]
}

// Prove implements deviceapi.Dialect. The user name of a device leaves it to the path which device it is. That of a gateway is g/ORG/TYPE/ID.
func (d *Dialect) Prove(r *deviceapi.Request) (endpoint.LogIn, error) {
	user, token, _ := r.BasicAuth()
	id := strings.ReplaceAll(user, "/", ":")
	if user == tokenUser {
		m := match(r)
		if m == nil || !m.Route.byTopic {
			return nil, errcode.Errorf(errcode.Refused, "the token of a device serves only to post its events")
		}
		id = d.clientID(ofDevice, deviceID{m.Args[0], m.Args[1]})
	} else if parseClient(id).class != ofGateway {
		return nil, nil
	}
	return func(ctx context.Context, c auth.Credentials) (*auth.Access, error) {
		c.User, c.Password, c.ClientID = tokenUser, token, id
		return d.fleets.LogIn(ctx, c)
	}, nil
}

// Serve implements deviceapi.Dialect.
func (d *Dialect) Serve(r *deviceapi.Request) (response deviceapi.Response, err error) {
	m := match(r)
	if m == nil {
		return response, errcode.Errorf(errcode.NotFound, "Turnstone does not serve %.16s %.256s", r.Method, r.URL.Path)
	}
	changes := r.Method != http.MethodGet && !m.Route.byTopic
	if !m.Route.byTopic {
		if err := fleet.MayManage(r.Access, changes); err != nil {
			return response, err
		}
	}
	c := &call{r, d, r.Context(), m.Args, m.Route.status}
	out, err := m.Route.serve(c)
	if err != nil {
		return response, err
	}
	if changes {
		r.Actor.Change("fleet changed", "vhost", d.settings.VirtualHost, "operation", m.Pattern, "names", strings.Join(c.args, " "))
	}
	if response.Status = c.status; out != nil {
		response.Body = deviceapi.Marshal(out)
	}
	return response, nil
}

// A failure is an error as the API has it.
type failure struct {
	Message   string `json:"message"`
	Exception struct {
		ID string `json:"id"`
	} `json:"exception"`
}

func failureOf(err error) (f *failure, status int) {
	f, status = &failure{Message: err.Error()}, deviceapi.StatusOf(err)
	if errors.Is(err, auth.ErrCredentials) || errors.Is(err, auth.ErrClientID) {
		status = http.StatusUnauthorized
	}
	f.Exception.ID = strings.ReplaceAll(http.StatusText(status), " ", "")
	return f, status
}

// Refuse implements deviceapi.Dialect.
func (*Dialect) Refuse(err error) deviceapi.Response {
	f, status := failureOf(err)
	response := deviceapi.Response{Status: status, Body: deviceapi.Marshal(f)}
	if status == http.StatusUnauthorized {
		response.Header = http.Header{"Www-Authenticate": {`Basic realm="turnstone"`}}
	}
	return response
}

// A page ends after its limit of items, or when it has maxPageBytes.
const (
	usualPage    = 25
	maxPage      = 100
	maxPageBytes = 256 << 10
)

// orders are the values of _sort that mean the order of names, which is the only one.
var orders = []string{"", "id", "deviceId", "typeId,deviceId"}

// A listing yields the items behind the one with a name, which is empty for the beginning.
type listing[T any] func(ctx context.Context, after string) iter.Seq2[T, error]

// page returns the page of a list that a request asks for, with what show returns for its items. The request may have some further parameters.
func page[T, S any](c *call, items listing[T], nameOf func(T) string, show func(T) (S, error), parameters ...string) (any, error) {
	query := c.URL.Query()
	for name := range query {
		if name != "_limit" && name != "_bookmark" && !slices.Contains(parameters, name) && (name != "_sort" || !slices.Contains(orders, query.Get(name))) {
			return nil, registry.Invalid("the parameter %.100s=%.100s is not supported", name, query.Get(name))
		}
	}
	after, err := base64.RawURLEncoding.DecodeString(query.Get("_bookmark"))
	if err != nil {
		return nil, registry.Invalid("the bookmark is none that an earlier page has had")
	}
	limit, err := strconv.Atoi(cmp.Or(query.Get("_limit"), strconv.Itoa(usualPage)))
	if err != nil || limit < 1 {
		return nil, registry.Invalid("_limit must be 1 to %d", maxPage)
	}
	out := struct {
		Results  []json.RawMessage `json:"results"`
		Bookmark string            `json:"bookmark,omitempty"`
	}{Results: []json.RawMessage{}}
	last, size := "", 0
	for item, err := range items(c.ctx, string(after)) {
		if err != nil {
			return nil, err
		}
		if len(out.Results) == min(limit, maxPage) || size >= maxPageBytes {
			out.Bookmark = base64.RawURLEncoding.EncodeToString([]byte(last))
			break
		}
		shown, err := show(item)
		if err != nil {
			return nil, err
		}
		text := deviceapi.Marshal(shown)
		out.Results, size, last = append(out.Results, text), size+len(text), nameOf(item)
	}
	return out, nil
}
