package manage

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var ruleTable = layout[client.Rule]{
	columns: "VHOST NAME STATE NODE MATCHED SELECTED FAILED RATE LAG ERROR", key: "NAME",
	row: func(r client.Rule) []any {
		return []any{r.VirtualHost, r.Name, r.State, r.Node, r.Matched, r.Selected, r.Failed, r.Rate, r.Lag, r.Error}
	},
}

var actionTable = layout[client.RuleActionCounts]{
	columns: "ACTION SUCCEEDED FAILED RETRIED",
	row:     func(a client.RuleActionCounts) []any { return []any{a.Name, a.Succeeded, a.Failed, a.Retried} },
}

var effectTable = layout[client.RuleEffect]{
	columns: "ACTION TARGET PAYLOAD ERROR",
	row:     func(e client.RuleEffect) []any { return []any{e.Name, e.Target, e.Payload, e.Error} },
}

func sqlRules() verb {
	const disabled, enabled = true, false
	return subject("rules", "List, make and test rules, which select and reshape messages with SQL",
		ruleTable.list("rules", listed[client.Rule]("rules"), nil), showRule(), putRule(), testRule(),
		switchRule("disable", "Stop a rule; it gathers no messages meanwhile", disabled), switchRule("enable", "Start a disabled rule", enabled),
		deleteObject(ofKind(object.KindRule), "RULE", "Delete a rule", "rm"))
}

func lookUpRule(ctx context.Context, c *call, name string) (_ client.Rule, found bool, err error) {
	all, err := c.Client.Rules(ctx, client.Query{VirtualHost: c.vhost(), Name: "^" + regexp.QuoteMeta(name) + "$", Regex: true})
	n := slices.IndexFunc(all, func(r client.Rule) bool { return r.Name == name })
	if err != nil || n < 0 {
		return client.Rule{}, false, err
	}
	return all[n], true, nil
}

func findRule(ctx context.Context, c *call, name string) (client.Rule, error) {
	r, found, err := lookUpRule(ctx, c, name)
	if !found {
		err = cmp.Or(err, missing(c.key(object.KindRule, name)))
	}
	return r, err
}

func showRule() verb {
	var onlySpec bool
	return verb{
		use: "show RULE", short: "Show a rule with its counts and its last error", complete: []completer{objectNames(object.KindRule)},
		example: "  turnstone rules show hot\n  turnstone rules show hot --spec > hot.json",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&onlySpec, "spec", false, "print only the spec as JSON, for put; its secrets are hidden")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			r, err := findRule(ctx, c, args[0])
			if err != nil {
				return err
			} else if onlySpec {
				return c.json(r.Spec)
			}
			fields := []field{
				{"Name", r.Name}, {"Virtual host", r.VirtualHost}, {"Owner", r.Owner}, {"User", r.Spec.User},
				{"SQL", strings.Join(strings.Fields(r.Spec.SQL), " ")}, {"Grammar", cmp.Or(r.Spec.Grammar, object.GrammarMessage)},
				{"Queue", cmp.Or(r.Spec.Queue, object.RuleQueuePrefix+r.Name)}, {"State", r.State}, {"Node", r.Node}, {"Rate", r.Rate}, {"Lag", r.Lag},
				{"Matched", r.Matched}, {"Selected", r.Selected}, {"Failed", r.Failed}, {"Unhandled", r.Unhandled}, {"Looped", r.Looped}, {"Dropped", r.Dropped},
			}
			fields = appendAside(fields, r.Aside)
			if r.Error != "" {
				fields = append(fields, field{"Last error", r.Error}, field{"Last error at", r.ErrorAt})
			}
			return cmp.Or(c.describe(r, fields...), actionTable.section(c.printer, "Actions", r.Actions))
		},
	}
}

// ruleFlags are the flags that make a rule, or change its spec.
type ruleFlags struct {
	file, sql, grammar, queue, errorTopic string
	topics, queues, urls                  []string
}

func (f *ruleFlags) add(set *pflag.FlagSet) {
	set.StringVar(&f.file, "file", "", "read the spec from `FILE`; - is standard input")
	set.StringVar(&f.sql, "sql", "", "the `STATEMENT`")
	set.StringVar(&f.grammar, "grammar", "", "`NAME` of the statement's grammar: message as in EMQX, or payload as in AWS IoT (default message)")
	set.StringVar(&f.queue, "queue", "", "consume the queue `NAME`")
	set.StringArrayVar(&f.topics, "to-topic", nil, "republish each result to `TOPIC`, which is a template; repeatable")
	set.StringArrayVar(&f.queues, "to-queue", nil, "write each result to the queue `NAME`; repeatable")
	set.StringArrayVar(&f.urls, "to-url", nil, "post each result to `URL`, which is a template; repeatable")
	set.StringVar(&f.errorTopic, "errors-to", "", "publish a report of each failure to `TOPIC`")
}

func (f *ruleFlags) change(s *object.RuleSpec) error {
	s.SQL, s.Grammar, s.Queue = cmp.Or(f.sql, s.SQL), cmp.Or(object.RuleGrammar(f.grammar), s.Grammar), cmp.Or(f.queue, s.Queue)
	for _, topic := range f.topics {
		s.Actions = append(s.Actions, object.RuleAction{Republish: &object.RuleRepublish{Topic: topic}})
	}
	for _, name := range f.queues {
		s.Actions = append(s.Actions, object.RuleAction{Queue: &object.RuleEnqueue{Name: name}})
	}
	for _, url := range f.urls {
		var e object.LinkEnd
		if err := e.SetURLs(url); err != nil {
			return err
		}
		s.Actions = append(s.Actions, object.RuleAction{Webhook: &object.RuleWebhook{URL: e.URLs[0], Username: e.Username, Password: e.Password}})
	}
	if f.errorTopic != "" {
		s.ErrorAction = &object.RuleAction{Republish: &object.RuleRepublish{Topic: f.errorTopic}}
	}
	if s.SQL == "" {
		return errors.New("the rule needs a statement: give --sql, or a spec with sql")
	}
	return nil
}

// base returns what stays of a stored rule when only the flags change it; the zero spec if there is no such rule.
func (f *ruleFlags) base(ctx context.Context, c *call, name string) (object.RuleSpec, error) {
	r, _, err := lookUpRule(ctx, c, name)
	if len(f.topics)+len(f.queues)+len(f.urls) > 0 {
		r.Spec.Actions = nil
	}
	return r.Spec, err
}

func putRule() verb {
	var e edit
	var f ruleFlags
	var user string
	return verb{
		use: "put RULE [SPEC]", short: "Create or replace a rule", aliases: []string{"set", "declare", "add"},
		long: "SPEC is an object in JSON or YAML, as in the admin API. The flags change it, and are enough for a simple rule.\n" +
			"Without SPEC and --file, they change the rule that exists; the --to flags then replace all its actions.\n" +
			"\"rules show\" has the rule's state and its last error.",
		example: "  turnstone rules put hot --sql 'SELECT payload.temp AS t, clientid FROM \"sensors/#\" WHERE t > 30' --to-topic 'alerts/${clientid}'\n" +
			"  turnstone rules put hook --file hook.yaml",
		flags: func(set *pflag.FlagSet) {
			f.add(set)
			set.StringVar(&user, "rule-user", "", "act with the permissions of the user `NAME` (default that of SPEC, or the one who logs in)")
			e.addDiscard(set)
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, err := readSpec[object.RuleSpec](c, object.KindRule, f.file, args[1:])
			if err == nil && f.file == "" && len(args) == 1 {
				if spec, err = f.base(ctx, c, args[0]); err != nil {
					return err
				}
			}
			if err = cmp.Or(err, f.change(&spec)); err != nil {
				return Usage(err)
			}
			spec.User = cmp.Or(user, spec.User, c.User)
			return e.put(ctx, c, c.key(object.KindRule, args[0]), spec)
		},
	}
}

// errRuleFails is the result of a test in which the statement or a template has failed.
var errRuleFails = errors.New("the rule fails for this sample")

func testRule() verb {
	var f ruleFlags
	var s client.RuleSample
	var payloadFile string
	return verb{
		use: "test [RULE]", short: "Show what a rule would do with a sample message", complete: []completer{objectNames(object.KindRule)},
		long: "The rule is a stored one, or that of --sql or --file. Nothing is stored or sent.\nThe exit status is 1 if the rule fails for the sample.",
		example: "  turnstone rules test hot --topic sensors/1 --payload '{\"temp\": 31}'\n" +
			"  turnstone rules test --grammar payload --sql \"SELECT topic(2) AS id, temp FROM 'sensors/+'\" --payload '{\"temp\": 31}'",
		flags: func(set *pflag.FlagSet) {
			f.add(set)
			set.StringVar(&s.Topic, "topic", "", "the sample's `TOPIC` (default one that the rule's first filter matches)")
			set.StringVar(&s.Payload, "payload", "", "the sample's payload, as `TEXT`")
			set.StringVar(&payloadFile, "payload-file", "", "read the payload from `FILE`; - is standard input")
			set.Uint8Var(&s.QoS, "qos", 0, "the sample's QoS, `N`")
			set.BoolVar(&s.Retain, "retain", false, "set the sample's retain flag")
			set.StringToStringVar(&s.Headers, "header", nil, "a user property, as `NAME=VALUE`; repeatable")
			set.StringVar(&s.ClientID, "client-id", "sample", "the `ID` of the sample's client")
			set.StringVar(&s.User, "client-user", "", "the `NAME` of that client's user")
			set.StringVar(&s.Address, "client-address", "127.0.0.1:50000", "that client's `HOST:PORT`")
			set.StringVar((*string)(&s.Event), "event", "", "the sample is an event of a `KIND`: connected, disconnected, subscribed or unsubscribed")
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			t := client.RuleTest{Sample: s}
			if t.Spec, err = readSpec[object.RuleSpec](c, object.KindRule, f.file, nil); err != nil {
				return Usage(err)
			}
			if t.Name = cmp.Or(args...); t.Name != "" && f.file == "" {
				stored, err := findRule(ctx, c, t.Name)
				if t.Spec = stored.Spec; err != nil {
					return err
				}
			}
			if payloadFile != "" {
				var payload []byte
				payload, err = c.readFile(payloadFile)
				t.Sample.Payload, t.Sample.Encoding = base64.StdEncoding.EncodeToString(payload), client.Base64
			}
			if err = cmp.Or(err, f.change(&t.Spec)); err != nil {
				return Usage(err)
			}
			out, err := c.Client.TestRule(ctx, t)
			if err != nil {
				return err
			}
			return c.printOutcome(out)
		},
	}
}

func (c *call) printOutcome(out client.RuleOutcome) error {
	if out.Warning != "" {
		c.remark("%s", out.Warning)
	}
	result := field{"Result", out.Result}
	switch {
	case !out.Matched:
		result.value = "none: FROM does not match the sample"
	case out.Error != "":
		result = field{"Error", out.Error}
	case !out.Selected:
		result.value = "none: the sample does not pass WHERE"
	}
	err := cmp.Or(c.describe(out, field{"Topic", out.Topic}, result), effectTable.section(c.printer, "Actions", out.Effects))
	if err == nil && (out.Error != "" || slices.ContainsFunc(out.Effects, func(e client.RuleEffect) bool { return e.Error != "" })) {
		return errRuleFails
	}
	return err
}

func switchRule(name, short string, disabled bool) verb {
	return changeSpec(object.KindRule, name+" RULE", short, func(s *object.RuleSpec) {
		s.Disabled = disabled
		s.Held = s.Held && disabled
	})
}
