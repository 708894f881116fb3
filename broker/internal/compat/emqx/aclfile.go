package emqx

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"regexp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The types of the sources of access rules, in the order in which they are asked.
const databaseSource, fileSource = "built_in_database", "file"

// An accessSource is a source of access rules.
type accessSource struct {
	Type     string `json:"type"`
	Enable   bool   `json:"enable"`
	Rules    string `json:"rules,omitempty"` // the text of acl.conf
	MaxRules int    `json:"max_rules,omitempty"`
}

// fileKey is the key of the parameter that keeps the source with the file's text.
func (r *request) fileKey() object.Key {
	return object.Key{Kind: object.KindGlobalParameter, Name: roleOf(management.AccessFilePrefix, r.vhost)}
}

func (r *request) accessSources() ([]accessSource, error) {
	sources := []accessSource{{Type: databaseSource, Enable: true}}
	if o, err := r.service.Object(r.caller, r.fileKey()); err == nil {
		var file accessSource
		if json.Unmarshal(entryOf[object.GlobalParameterSpec](o).spec.Value, &file) == nil {
			sources = append(sources, file)
		}
	}
	return sources, r.caller.Require(management.Monitoring)
}

func listAccessSources(r *request) (any, error) {
	sources, err := r.accessSources()
	return fields{"sources": sources}, err
}

func getAccessSource(r *request) (any, error) {
	sources, err := r.accessSources()
	if i := slices.IndexFunc(sources, func(s accessSource) bool { return s.Type == r.args[0] }); i >= 0 {
		return sources[i], err
	}
	return nil, cmp.Or(err, missing("source", r.args[0]))
}

func putAccessSource(r *request) (any, error) {
	in := accessSource{Enable: true}
	switch err := r.decode(management.Administrator, &in); {
	case err != nil:
		return nil, err
	case len(r.args) > 0 && r.args[0] != in.Type:
		return nil, invalid("type must be the type in the path")
	case in.Type == databaseSource && !in.Enable:
		return nil, invalid("the built-in database is always enabled: delete its rules instead")
	case in.Type == databaseSource:
		return nil, nil
	case in.Type != fileSource:
		return nil, unsupported("the source", in.Type)
	}
	byUser, err := readACLFile(in.Rules)
	if err != nil {
		return nil, err
	}
	if !in.Enable {
		byUser = nil
	}
	stored := entry[object.GlobalParameterSpec]{Key: r.fileKey(), spec: object.GlobalParameterSpec{Value: deviceapi.Marshal(in)}}
	return nil, r.storeACLFile(stored.put(), byUser)
}

func deleteACLFile(r *request) (any, error) { return nil, r.storeACLFile(deletion(r.fileKey()), nil) }

// storeACLFile replaces the roles of the file, together with a change of its text.
func (r *request) storeACLFile(text object.Change, byUser map[string][]accessRule) error {
	former, err := r.deletionsOfRoles(fileRolePrefix)
	if err != nil {
		return err
	}
	changes := map[object.Key]object.Change{text.Key: text}
	for _, c := range append(former, deletion(r.key(object.KindRole, fileRole))) {
		changes[c.Key] = c
	}
	for user, rules := range byUser {
		name, priority := roleOf(fileRolePrefix, user), fileUserPriority
		if user == everyUser {
			name, priority = fileRole, filePriority
		}
		if changes[r.key(object.KindRole, name)], err = r.putRole(name, priority, rules); err != nil {
			return err
		}
	}
	err = r.applyForAll(slices.Collect(maps.Values(changes))...)
	for user := range byUser {
		if err == nil && user != everyUser {
			err = r.subjectNamed(user)
		}
	}
	return err
}

// everyUser stands for the users that no rule names.
const everyUser = ""

// readACLFile returns the rules of acl.conf that concern each user, in their order.
func readACLFile(text string) (map[string][]accessRule, error) {
	terms, err := rabbitmq.ParseTerms(text)
	if err != nil {
		return nil, invalid("rules: %v", err)
	}
	byUser := map[string][]accessRule{everyUser: nil}
	for i, term := range terms {
		users, rules, err := readACLRule(term)
		if err != nil {
			return nil, invalid("rule %d: %v", i+1, err)
		}
		if slices.Contains(users, everyUser) {
			users = slices.Collect(maps.Keys(byUser))
		}
		for _, user := range users {
			if _, known := byUser[user]; !known {
				byUser[user] = slices.Clone(byUser[everyUser])
			}
			byUser[user] = append(byUser[user], rules...)
		}
	}
	return byUser, nil
}

// readACLRule reads {PERMISSION, WHO, ACTION, TOPICS} or {PERMISSION, all}.
func readACLRule(term any) (users []string, rules []accessRule, err error) {
	items, _ := term.([]any)
	if len(items) == 2 {
		if key, profile := pairOf(items[1]); items[0] == "allow" && key == "security_profile" && profile == "legacy" {
			return nil, nil, nil // the end of EMQX's own file: there are no profiles here, so no_match decides
		}
		if items[1] == "all" {
			items = []any{items[0], "all", "all", "all"}
		}
	}
	if len(items) != 4 {
		return nil, nil, invalid("want {PERMISSION, WHO, ACTION, TOPICS} or {PERMISSION, all}")
	}
	permission, _ := items[0].(string)
	action, isPlain := items[2].(string)
	if !isPlain {
		return nil, nil, invalid("Turnstone does not support rules for some QoS or retain flag: write publish, subscribe or all")
	} else if action == "pubsub" {
		action = "all"
	}
	isForAll := items[3] == "all"
	if isForAll {
		items[3] = []any{"#"}
	}
	topics, isList := items[3].([]any)
	if !isList {
		return nil, nil, invalid("the topics must be a list")
	}
	for _, t := range topics {
		topic, _ := t.(string)
		if key, value := pairOf(t); key == "eq" {
			exact, _ := value.(string)
			topic = exactPrefix + exact
		}
		rule := accessRule{Topic: topic, Permission: permission, Action: action, isForAll: isForAll}
		if err := rule.check(); err != nil {
			return nil, nil, err
		}
		rules = append(rules, rule)
	}
	users, err = usersOf(items[1], permission == "allow")
	return users, rules, err
}

func pairOf(term any) (key string, value any) {
	if items, _ := term.([]any); len(items) == 2 {
		key, _ = items[0].(string)
		return key, items[1]
	}
	return "", nil
}

// oneName matches a regular expression that matches only one name.
var oneName = regexp.MustCompile(`^\^([\w@:-]+)\$$`)

// usersOf returns the users that the condition of a rule names. The rule of EMQX's own file that allows everything from loopback has
// none: a proxy's clients would have that address.
func usersOf(who any, allows bool) (users []string, _ error) {
	key, value := pairOf(who)
	text, _ := value.(string)
	if kind, expression := pairOf(value); kind == "re" {
		source, _ := expression.(string)
		if m := oneName.FindStringSubmatch(source); m != nil {
			text = m[1]
		}
	}
	address, _ := netip.ParseAddr(text) // zero for another text
	switch alternatives, isList := value.([]any); {
	case who == "all":
		return []string{everyUser}, nil
	case (key == "user" || key == "username") && text != "":
		return []string{text}, nil
	case key == "ipaddr" && allows && address.IsLoopback():
		return nil, nil
	case key == "or" && isList:
		for _, one := range alternatives {
			more, err := usersOf(one, allows)
			if err != nil {
				return nil, err
			}
			users = append(users, more...)
		}
		return users, nil
	}
	return nil, invalid(`Turnstone does not support this condition: write all, {username, "NAME"}, or 'or' with a list of them`)
}
