package awsiot

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A topic rule is a rule of the catalogue with the grammar object.GrammarPayload. Its annotations have what only this API shows.

var ruleOperations = operations{
	"CreateTopicRule": createRule, "ReplaceTopicRule": replaceRule, "GetTopicRule": getRule, "DeleteTopicRule": deleteRule, "ListTopicRules": listRules,
	"EnableTopicRule": switchRule(false), "DisableTopicRule": switchRule(true),
}

const (
	// ingestPrefix and the name of a rule begin the topics of basic ingest.
	ingestPrefix = reservedPrefix + "rules/"
	sqlVersion   = "2016-03-23"

	createdNote = management.CreatedNote
	tagNote     = "tag:" // and the key
)

var ruleName = regexp.MustCompile(`^[a-zA-Z0-9_]{1,128}$`)

// maySeeRules returns an error if an operation is about rules, and a user lacks the tags with which the admin API shows them.
func maySeeRules(access *auth.Access, operation string) error {
	tags := []management.Tag{management.Administrator, management.Policymaker, management.Monitoring}
	if ruleOperations[operation] == nil || slices.ContainsFunc(tags, func(t management.Tag) bool { return slices.Contains(access.Tags(), string(t)) }) {
		return nil
	}
	return errcode.Errorf(errcode.Refused, "user %q needs one of the tags %v for rules", access.User(), tags)
}

// A topicRule is the body of a request, and with its name and date a part of a response.
type topicRule struct {
	SQL         string       `json:"sql"`
	Description string       `json:"description,omitempty"`
	Actions     []ruleAction `json:"actions"`
	ErrorAction *ruleAction  `json:"errorAction,omitempty"`
	Disabled    bool         `json:"ruleDisabled"`
	Version     string       `json:"awsIotSqlVersion"`
}

// readRule replaces a spec by the request's. The rule keeps its date, its tags, and the settings that this API does not have.
func (r *call) readRule(s *object.RuleSpec) error {
	var in topicRule
	if err := r.Decode(&in); err != nil {
		return err
	}
	if in.Version != "" && in.Version != sqlVersion && in.Version != "beta" {
		return invalid("Turnstone does not support awsIotSqlVersion %.32q: write %s", in.Version, sqlVersion)
	}
	maps.DeleteFunc(s.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, object.ActionAnnotation) })
	s.User, s.SQL, s.Description, s.Disabled, s.Actions, s.ErrorAction = r.Access.User(), in.SQL, in.Description, in.Disabled, nil, nil
	for i, a := range in.Actions {
		s.Actions = append(s.Actions, a.translate(s, i))
	}
	if in.ErrorAction != nil {
		s.ErrorAction = new(in.ErrorAction.translate(s, len(in.Actions)))
	}
	_, err := ruleplan.Compile(r.args[0], s)
	if _, inSQL := errors.AsType[*rulesql.Error](err); inSQL {
		return &exception{"SqlParseException", http.StatusBadRequest, err}
	} else if err != nil {
		return invalid("%v", err)
	}
	return nil
}

func createRule(r *call) (any, error) {
	name := r.args[0]
	if !ruleName.MatchString(name) {
		return nil, invalid("the name of a rule must have 1 to 128 letters, digits and underscores")
	}
	if _, exists := r.fleets.Hub().Catalog().Get(r.ruleKey(name)); exists {
		return nil, errcode.Wrapf(errcode.Precondition, document.ErrExists, "rule %q exists already", name)
	}
	tags, err := url.ParseQuery(r.Header.Get("X-Amz-Tagging"))
	if err != nil {
		return nil, invalid("tags must have the form KEY=VALUE&KEY=VALUE")
	}
	s := &object.RuleSpec{
		Grammar: object.GrammarPayload, IngestTopic: ingestPrefix + name,
		Annotations: map[string]string{createdNote: time.Now().UTC().Format(time.RFC3339)},
	}
	for key := range tags {
		s.Annotations[tagNote+key] = tags.Get(key)
	}
	if err := r.readRule(s); err != nil {
		return nil, err
	}
	return nil, r.storeRule(name, 0, s)
}

func replaceRule(r *call) (any, error) { return nil, r.changeRule(r.args[0], r.readRule) }

func switchRule(disabled bool) func(*call) (any, error) {
	return func(r *call) (any, error) {
		return nil, r.changeRule(r.args[0], func(s *object.RuleSpec) error {
			s.Disabled = disabled
			if _, exists := r.fleets.Hub().Catalog().Get(object.Key{Kind: object.KindUser, Name: s.User}); !exists { // a rule outlasts its key
				return r.takeOver(r.args[0], s)
			}
			return nil
		})
	}
}

// takeOver has a rule act as the caller. Its webhooks stay as they are, with their secrets.
func (r *call) takeOver(name string, s *object.RuleSpec) error {
	h := r.fleets.Hub()
	o, _ := h.Catalog().Get(r.ruleKey(name))
	opened, err := h.Secrets().Open(o)
	if err != nil {
		return err
	}
	stored, err := object.Decode[object.RuleSpec](opened)
	if err != nil {
		return err
	}
	s.User, s.Actions, s.ErrorAction = r.Access.User(), stored.Actions, stored.ErrorAction
	return nil
}

func deleteRule(r *call) (any, error) {
	_, revision, err := r.loadRule(r.args[0])
	if err != nil {
		return nil, err
	}
	return nil, r.storeRule(r.args[0], revision, nil)
}

func getRule(r *call) (any, error) {
	s, _, err := r.loadRule(r.args[0])
	if err != nil {
		return nil, err
	}
	rule := fields{
		"ruleName": r.args[0], "createdAt": creationOf(s), "sql": s.SQL, "description": s.Description, "ruleDisabled": s.Disabled, "awsIotSqlVersion": sqlVersion,
	}
	actions := []ruleAction{}
	for i, a := range s.AllActions() {
		if shown := showAction(a, s.Annotations[noteOf(i)]); a == s.ErrorAction {
			rule["errorAction"] = shown
		} else {
			actions = append(actions, shown)
		}
	}
	rule["actions"] = actions
	return fields{"ruleArn": r.arn(kindRule, r.args[0]), "rule": rule}, nil
}

func listRules(r *call) (any, error) {
	all, _ := r.fleets.Hub().Catalog().List("", object.KindRule)
	var names []string
	for _, o := range all {
		if o.VirtualHost == r.settings.VirtualHost {
			names = append(names, o.Name)
		}
	}
	topic, disabled := r.query.Get("topic"), r.query.Get("ruleDisabled")
	return pageOfNames(r, "rules", names, func(name string) any {
		s, _, err := r.loadRule(name)
		if err != nil || disabled != "" && r.flag("ruleDisabled") != s.Disabled {
			return nil
		}
		var filters []string
		if statement, err := rulesql.Parse(s.SQL, rulesql.Payload); err == nil {
			filters = statement.Topics()
		}
		return only(topic == "" || slices.Contains(filters, topic), fields{
			"ruleArn": r.arn(kindRule, name), "ruleName": name, "topicPattern": cmp.Or(filters...), "createdAt": creationOf(s), "ruleDisabled": s.Disabled,
		})
	})
}

func creationOf(s *object.RuleSpec) any {
	created, _ := time.Parse(time.RFC3339, s.Annotations[createdNote]) // zero for a rule that another API has made
	return date(created)
}

// tagsOfRule is tagsOf for a rule.
func (r *call) tagsOfRule(name string, change func(*registry.Meta)) (map[string]string, error) {
	meta := registry.Meta{Tags: make(map[string]string)}
	take := func(s *object.RuleSpec) {
		for note, value := range s.Annotations {
			if key, isTag := strings.CutPrefix(note, tagNote); isTag {
				meta.Tags[key] = value
				delete(s.Annotations, note)
			}
		}
	}
	if change == nil {
		s, _, err := r.loadRule(name)
		if err == nil {
			take(s)
		}
		return meta.Tags, err
	}
	return meta.Tags, r.changeRule(name, func(s *object.RuleSpec) error {
		take(s)
		change(&meta)
		for key, value := range meta.Tags {
			s.Annotations[tagNote+key] = value
		}
		return nil
	})
}

func (r *call) ruleKey(name string) object.Key {
	return object.Key{Kind: object.KindRule, VirtualHost: r.settings.VirtualHost, Name: name}
}

// loadRule returns a rule with hidden secrets. This API does not know the rules of the other grammar.
func (r *call) loadRule(name string) (_ *object.RuleSpec, revision uint64, err error) {
	if o, exists := r.fleets.Hub().Catalog().Get(r.ruleKey(name)); exists {
		if s := catalog.Stored[object.RuleSpec](&o); s.Grammar == object.GrammarPayload {
			s.HideSecrets()
			s.Annotations = pairs(s.Annotations)
			return &s, o.Revision, nil
		}
	}
	return nil, 0, &exception{"UnauthorizedException", http.StatusUnauthorized, errors.New("there is no rule " + strconv.Quote(name))}
}

func (r *call) changeRule(name string, change func(*object.RuleSpec) error) error {
	s, revision, err := r.loadRule(name)
	if err == nil {
		err = change(s)
	}
	if err != nil {
		return err
	}
	return r.storeRule(name, revision, s)
}

// storeRule replaces a revision of a rule; nil deletes it.
func (r *call) storeRule(name string, revision uint64, s *object.RuleSpec) error {
	err := management.PutRule(r.ctx, r.fleets.Hub(), r.Access, r.Actor, r.ruleKey(name), revision, s, r.query.Get("discard") == "true")
	if errcode.CodeOf(err) == errcode.Precondition {
		return &exception{"ConflictingResourceUpdateException", http.StatusConflict, err}
	}
	return err
}
