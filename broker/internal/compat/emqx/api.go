package emqx

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An API implements httpapi.Adapter. It is safe for concurrent use.
type API struct {
	service *management.Service
	fleets  []config.Fleet
	topics  string // the expression of a permission that matches only the exchange of MQTT
	// editing is held while a rule, an action or a connector changes, so that a rule does not copy settings that are being replaced.
	editing sync.Mutex
}

// NewAPI returns the API of some fleets. The host name of a request chooses one; by default the fleet without names, or else the first.
func NewAPI(service *management.Service, fleets []config.Fleet, mqttExchange string) *API {
	return &API{service: service, fleets: fleets, topics: "^" + regexp.QuoteMeta(mqttExchange) + "$"}
}

// A route serves a method and a path below /api/v5. Its result is the body, a reply, or nil for the status 204.
type route struct {
	serve      func(*request) (any, error)
	parameters string // of the query
}

const (
	paged     = "page limit "
	usersPath = "authentication/password_based:built_in_database/users"
	rulesPath = "authorization/sources/built_in_database/rules"
)

var routes = pathmux.New("/api/v5/", map[string]route{
	"GET nodes":                         {listNodes, ""},
	"GET nodes/*":                       {getNode, ""},
	"POST publish":                      {publish, ""},
	"POST publish/bulk":                 {publishBulk, ""},
	"GET mqtt/retainer/messages":        {listRetained, paged + "topic"},
	"DELETE mqtt/retainer/messages":     {clearRetained, ""},
	"GET mqtt/retainer/message/*":       {getRetained, ""},
	"DELETE mqtt/retainer/message/*":    {deleteRetained, ""},
	"GET clients":                       {compat.With((*request).sessions, listClients), paged + "clientid username like_clientid like_username conn_state ip_address node proto_ver"},
	"GET clients/*":                     {getClient, ""},
	"DELETE clients/*":                  {kick, ""},
	"POST clients/kickout/bulk":         {kickBulk, ""},
	"GET clients/*/subscriptions":       {listSubscriptionsOf, ""},
	"GET subscriptions":                 {compat.With((*request).sessions, listSubscriptions), paged + "clientid topic match_topic share_group qos"},
	"GET banned":                        {withAll(object.KindBan, listBans), paged},
	"POST banned":                       {createBan, ""},
	"DELETE banned":                     {clearBans, ""},
	"DELETE banned/*/*":                 {deleteBan, ""},
	"GET " + usersPath:                  {compat.With((*request).accounts, listUsers), paged + "like_user_id is_superuser"},
	"POST " + usersPath:                 {createUser, ""},
	"GET " + usersPath + "/*":           {getUser, ""},
	"PUT " + usersPath + "/*":           {updateUser, ""},
	"DELETE " + usersPath + "/*":        {compat.With((*request).user, deleteUser), ""},
	"GET authorization/settings":        {getAccessSettings, ""},
	"PUT authorization/settings":        {putAccessSettings, ""},
	"GET authorization/sources":         {listAccessSources, ""},
	"POST authorization/sources":        {putAccessSource, ""},
	"GET authorization/sources/*":       {getAccessSource, ""},
	"PUT authorization/sources/*":       {putAccessSource, ""},
	"DELETE authorization/sources/file": {deleteACLFile, ""},
	"DELETE " + rulesPath:               {clearAccessRules, ""},
	"GET " + rulesPath + "/all":         {getRulesForAll, ""},
	"POST " + rulesPath + "/all":        {putRulesForAll, ""},
	"DELETE " + rulesPath + "/all":      {deleteRulesForAll, ""},
	"GET " + rulesPath + "/users":       {withAll(object.KindRole, listUserRules), paged + "like_username"},
	"POST " + rulesPath + "/users":      {createUserRules, ""},
	"GET " + rulesPath + "/users/*":     {getUserRules, ""},
	"PUT " + rulesPath + "/users/*":     {putUserRules, ""},
	"DELETE " + rulesPath + "/users/*":  {deleteUserRules, ""},
	"GET " + rulesPath + "/clients":     {listClientRules, paged + "like_clientid"},
	"POST " + rulesPath + "/clients":    {refuseClientRules, ""},
	"GET api_key":                       {listKeys, ""},
	"POST api_key":                      {createKey, ""},
	"GET api_key/*":                     {getKey, ""},
	"DELETE api_key/*":                  {deleteKey, ""},
	"GET rules":                         {compat.With((*request).rules, listRules), paged + "enable like_id"},
	"POST rules":                        {createRule, ""},
	"GET rules/*":                       {getRule, ""},
	"PUT rules/*":                       {updateRule, "discard"},
	"DELETE rules/*":                    {compat.With((*request).rule, deleteRule), "discard"},
	"GET rules/*/metrics":               {getRuleMetrics, ""},
	"POST rule_test":                    {testRule, ""},
	"GET connectors":                    {compat.With((*request).rules, connectors.list), ""},
	"POST connectors":                   {connectors.put, ""},
	"GET connectors/*":                  {connectors.get, ""},
	"PUT connectors/*":                  {connectors.put, ""},
	"DELETE connectors/*":               {connectors.delete, ""},
	"GET actions":                       {compat.With((*request).rules, actions.list), ""},
	"POST actions":                      {actions.put, ""},
	"GET actions/*":                     {actions.get, ""},
	"PUT actions/*":                     {actions.put, ""},
	"DELETE actions/*":                  {actions.delete, ""},
	"GET trace":                         {withAll(object.KindTrace, listTraces), ""},
	"POST trace":                        {createTrace, ""},
	"DELETE trace":                      {clearTraces, ""},
	"DELETE trace/*":                    {deleteTrace, ""},
	"PUT trace/*/stop":                  {stopTrace, ""},
	"GET trace/*/log":                   {readTrace, "position bytes node"},
	"GET trace/*/download":              {downloadTrace, "node"},
})

// Routes returns the method and the path of each route.
func Routes() []string { return routes.List() }

// Serve implements httpapi.Adapter.
func (a *API) Serve(w http.ResponseWriter, in *http.Request, c *management.Caller) error {
	m := routes.Find(in.Method, pathmux.TrimSlash(pathmux.Segments(in.URL)))
	if m == nil || slices.Contains(m.Args, "") {
		return errcode.Errorf(errcode.NotFound, "Turnstone does not support %s %.200s", in.Method, in.URL.Path)
	}
	r := &request{API: a, Request: in, caller: c, vhost: a.VirtualHostOf(in), args: m.Args, query: in.URL.Query()}
	for name := range r.query {
		if !slices.Contains(strings.Fields(m.Route.parameters), name) {
			return unsupported("the parameter", name)
		}
	}
	result, err := m.Route.serve(r)
	if err == nil {
		respond(w, result)
	}
	return err
}

// A reply is a body with a status other than 200.
type reply struct {
	status int
	body   any
}

func created(body any) reply { return reply{http.StatusCreated, body} }

func respond(w http.ResponseWriter, result any) {
	httpapi.SetJSON(w)
	switch result := result.(type) {
	case nil:
		w.WriteHeader(http.StatusNoContent)
	case reply:
		w.WriteHeader(result.status)
		w.Write(deviceapi.Marshal(result.body)) //nolint:errcheck // the peer is gone
	case archive:
		w.Header().Set("Content-Type", "application/x-zip")
		w.Write(result) //nolint:errcheck // the peer is gone
	default:
		respond(w, reply{http.StatusOK, result})
	}
}

// IsLocal implements httpapi.Adapter.
func (*API) IsLocal(path string) bool { return strings.HasPrefix(path, "/api/v5/nodes") }

// VirtualHostOf implements httpapi.Adapter.
func (a *API) VirtualHostOf(r *http.Request) string {
	host := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	i := slices.IndexFunc(a.fleets, func(f config.Fleet) bool { return slices.Contains(f.HostNames, host) })
	if i < 0 {
		i = slices.IndexFunc(a.fleets, func(f config.Fleet) bool { return len(f.HostNames) == 0 })
	}
	return a.fleets[max(i, 0)].VirtualHost
}

// An errorCode is the cause of an error whose code does not follow from its status.
type errorCode string

func (c errorCode) Error() string { return string(c) }

// Refuse implements httpapi.Adapter.
func (*API) Refuse(w http.ResponseWriter, _ *http.Request, status int, err error) {
	code, own := errors.AsType[errorCode](err)
	switch {
	case own:
	case status == http.StatusUnauthorized:
		code = "BAD_API_KEY_OR_SECRET"
	case status == http.StatusForbidden:
		code = "UNAUTHORIZED_ROLE"
	default:
		code = errorCode(strings.ToUpper(strings.ReplaceAll(http.StatusText(status), " ", "_")))
	}
	respond(w, reply{status, fields{"code": code, "message": err.Error()}})
}

func invalid(format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, format, args...)
}

func unsupported(what, name string) error {
	return invalid("Turnstone does not support %s %.200q", what, name)
}

func missing(noun, name string) error {
	return errcode.Errorf(errcode.NotFound, "there is no %s %.200q", noun, name)
}

func exists(noun, name string) error {
	return errcode.Wrapf(errcode.Invalid, errorCode("ALREADY_EXISTS"), "%s %.200q exists already", noun, name)
}
