package everything

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// A login is a user name with its password or token.
type login struct{ user, password string }

var (
	administrator = login{"admin", "secret"}
	application   = login{"app", "secret"}
)

// serviceUser is the user of links and rules.
const serviceUser = "service"

// clientTag lets a client publish through the API of EMQX, and use all topics in a fleet of Adafruit IO.
const clientTag = "policymaker"

// A setup is what the settings make of the broker before it starts.
type setup struct {
	t       *testing.T
	dir     string // for files that the configuration names
	random  *rand.Rand
	config  map[string]any
	schemes []string
	host    object.VirtualHostSpec
	limits  object.UserLimits // of the application and of serviceUser
	objects []object.Change
	sources []any // of logins
	// logins return the credentials for a new connection. Each flow chooses one of them.
	logins []func() login
	// arguments are those of every queue of a flow. With byPolicy, a policy sets what it can.
	arguments object.Arguments
	byPolicy  bool
	// publishers and consumers are the protocols that all flows use.
	publishers, consumers []string
	activeMQ              bool
	dialects              []dialect
	device                device
	key                   string // of the application, for Service Bus
}

func newSetup(t *testing.T, p *plan, dir string) *setup {
	common := []string{"amqp091", "amqp091-tx", "amqp10", "mqtt311", "mqtt5", "openwire", "stomp", "stomp-tx"}
	s := &setup{
		t: t, dir: dir, config: map[string]any{}, schemes: []string{"amqp", "mqtt", "stomp", "openwire"}, arguments: object.Arguments{},
		publishers: slices.Concat(common, []string{"mqtt311-qos2", "mqtt5-qos2"}), consumers: common, device: device{"mqtt5", "devices/one"},
	}
	s.admitTokens()
	s.configure("storage.shards", 3)
	s.configure("storage.segmentBytes", 1<<20)
	s.configure("limits.messageBytes", 64<<10)
	for _, name := range p.settings {
		s.random = randomFor(p.seed, name)
		settings[name](s)
	}
	s.addFleets(randomFor(p.seed, "fleets"))
	s.configure("auth.sources", s.sources)
	if len(s.logins) == 0 {
		s.logins = append(s.logins, func() login { return application })
	}
	s.add(object.KindVirtualHost, "", "/", s.host)
	s.add(object.KindUser, "", application.user, object.UserSpec{Password: application.password, PrimaryKey: s.key, Limits: s.limits, Tags: []string{clientTag}})
	s.add(object.KindUser, "", serviceUser, object.UserSpec{NoPassword: true, Limits: s.limits, Tags: []string{"administrator"}})
	for _, user := range []string{application.user, serviceUser} {
		s.add(object.KindPermission, "/", user, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	}
	if p.adjust != nil {
		p.adjust(s)
	}
	return s
}

// file writes a file for the broker, and returns its path.
func (s *setup) file(name, content string) string {
	return testfile.Write(s.t, filepath.Join(s.dir, name), content)
}

// configure sets a key of the configuration, such as "limits.connections".
func (s *setup) configure(key string, value any) {
	section, path := s.config, strings.Split(key, ".")
	for _, name := range path[:len(path)-1] {
		if section[name] == nil {
			section[name] = map[string]any{}
		}
		section = section[name].(map[string]any)
	}
	section[path[len(path)-1]] = value
}

func (s *setup) add(kind object.Kind, vhost, name string, spec any) {
	s.objects = append(s.objects, change(kind, vhost, name, spec))
}

func change(kind object.Kind, vhost, name string, spec any) object.Change {
	o, _ := object.New(kind, vhost, name, spec) // the specs are plain data
	return object.Change{Object: o}
}
