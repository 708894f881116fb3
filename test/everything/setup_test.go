package everything

import (
	"math/rand/v2"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A login is a user name with its password or token.
type login struct{ user, password string }

var (
	administrator = login{"admin", "secret"}
	application   = login{"app", "secret"}
)

// serviceUser is the user of links and rules.
const serviceUser = "service"

// A setup is what the settings make of the broker before it starts.
type setup struct {
	random  *rand.Rand
	config  map[string]any
	schemes []string
	host    object.VirtualHostSpec
	limits  object.UserLimits // of the application and of serviceUser
	objects []object.Change
	// login returns the credentials for a new connection.
	login func() login
	// arguments are those of every queue of a flow. With byPolicy, a policy sets what it can.
	arguments object.Arguments
	byPolicy  bool
	protocols []string
	activeMQ  bool
}

func newSetup(p *plan, dir string) (*setup, error) {
	s := &setup{
		config: map[string]any{}, schemes: []string{"amqp", "mqtt", "stomp", "openwire"}, arguments: object.Arguments{},
		login: func() login { return application }, protocols: sortedKeys(protocols),
	}
	s.configure("storage.shards", 3)
	s.configure("storage.segmentBytes", 1<<20)
	s.configure("limits.messageBytes", 64<<10)
	for _, name := range p.settings {
		s.random = randomFor(p.seed, name)
		settings[name](s)
	}
	s.add(object.KindVirtualHost, "", "/", s.host)
	s.add(object.KindUser, "", application.user, object.UserSpec{Password: application.password, Limits: s.limits})
	s.add(object.KindUser, "", serviceUser, object.UserSpec{NoPassword: true, Limits: s.limits, Tags: []string{"administrator"}})
	for _, user := range []string{application.user, serviceUser} {
		s.add(object.KindPermission, "/", user, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	}
	return s, s.admitTokens(dir)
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
