package awsiot

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
)

// maxPolicyBytes bounds the text of a policy, with its white space.
const maxPolicyBytes = 10 << 10

// policyActions has the actions that concern a device here, each with the beginning of its resources. Others grant nothing.
var policyActions = []struct {
	action   devicepolicy.Action
	resource string
	names    []string // in lower case
}{
	{devicepolicy.Connect, "client/", []string{"iot:connect"}},
	{devicepolicy.Publish, "topic/", []string{"iot:publish"}},
	{devicepolicy.Retain, "topic/", []string{"iot:retainpublish"}},
	{devicepolicy.Receive, "topic/", []string{"iot:receive"}},
	{devicepolicy.Subscribe, "topicfilter/", []string{"iot:subscribe"}},
	{devicepolicy.GetDocument, "thing/", []string{"iot:getthingshadow"}},
	{devicepolicy.UpdateDocument, "thing/", []string{"iot:updatethingshadow"}},
	{devicepolicy.DeleteDocument, "thing/", []string{"iot:deletethingshadow"}},
	{devicepolicy.ListDocuments, "thing/", []string{"iot:listnamedshadowsforthing"}},
	{devicepolicy.ListJobs, "thing/", []string{"iot:getpendingjobexecutions", "iotjobsdata:getpendingjobexecutions"}},
	{devicepolicy.GetJob, "thing/", []string{"iot:describejobexecution", "iotjobsdata:describejobexecution"}},
	{devicepolicy.StartJob, "thing/", []string{"iot:startnextpendingjobexecution", "iotjobsdata:startnextpendingjobexecution"}},
	{devicepolicy.UpdateJob, "thing/", []string{"iot:updatejobexecution", "iotjobsdata:updatejobexecution"}},
}

// oneOrMany is a list that may be written as its only element.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(text []byte) error {
	if !jsondoc.Value(text).IsArray() {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return deviceapi.DecodeStrictly(text, (*[]T)(l))
}

// A scalar is a string, or a boolean or a number as its text.
type scalar string

func (s *scalar) UnmarshalJSON(text []byte) error {
	if v := jsondoc.Value(text); v.IsObject() || v.IsArray() || v.IsNull() {
		return errors.New("a value must be a string, a boolean or a number")
	}
	if *s = scalar(text); text[0] == '"' {
		return json.Unmarshal(text, (*string)(s))
	}
	return nil
}

type policyStatement struct {
	Sid, Effect      string
	Action, Resource oneOrMany[string]
	Condition        map[string]map[string]oneOrMany[scalar]
}

// ParsePolicy translates the text of a policy for a fleet. It refuses whatever could make the result allow more than the text does.
func ParsePolicy(text string, f config.Fleet) (statements []devicepolicy.Statement, err error) {
	defer func() {
		if err != nil {
			statements, err = nil, &exception{"MalformedPolicyException", http.StatusBadRequest, invalid("cannot use the policy: %v", err)}
		}
	}()
	if len(text) > maxPolicyBytes {
		return nil, fmt.Errorf("it has more than %d bytes", maxPolicyBytes)
	}
	var policy struct {
		Version, ID string
		Statement   oneOrMany[policyStatement]
	}
	canonical, err := jsondoc.Parse([]byte(text), maxLevels)
	if err == nil {
		err = deviceapi.DecodeStrictly(canonical, &policy)
	}
	if err != nil || len(policy.Statement) == 0 {
		return nil, cmp.Or(err, errors.New("it has no Statement"))
	}
	for i, s := range policy.Statement {
		some, err := s.translate(f)
		if err != nil {
			return nil, fmt.Errorf("statement %d: %w", i+1, err)
		}
		statements = append(statements, some...)
	}
	return statements, nil
}

// translate returns a statement for each set of resources that some actions have in common.
func (s policyStatement) translate(f config.Fleet) (statements []devicepolicy.Statement, _ error) {
	if s.Effect != "Allow" && s.Effect != "Deny" || len(s.Action) == 0 || len(s.Resource) == 0 {
		return nil, errors.New("it needs an Effect of Allow or Deny, an Action and a Resource")
	}
	conditions, err := s.conditions()
	if err != nil {
		return nil, err
	}
	patterns := make([]string, len(s.Resource))
	for i, arn := range s.Resource {
		if patterns[i], err = resourcePattern(arn); err != nil {
			return nil, err
		}
		// A fleet without an account cannot tell which denials are meant for it.
		if keepsAll := s.Effect == "Deny" && strings.Trim(f.Account, "0") == ""; !keepsAll && !isOfFleet(arn, f, s.Effect == "Deny") {
			patterns[i] = ""
		}
	}
	for _, a := range policyActions {
		var resources []string
		for _, p := range patterns {
			resources = append(resources, behind(p, a.resource)...)
		}
		if resources = slices.Compact(slices.Sorted(slices.Values(resources))); len(resources) == 0 || !slices.ContainsFunc(a.names, s.names) {
			continue
		}
		if n := len(statements) - 1; n < 0 || !slices.Equal(statements[n].Resources, resources) {
			statements = append(statements, devicepolicy.Statement{Deny: s.Effect == "Deny", Resources: resources, Conditions: conditions})
		}
		last := &statements[len(statements)-1]
		last.Actions = append(last.Actions, a.action)
	}
	return statements, devicepolicy.Check([]devicepolicy.Statement{{Actions: devicepolicy.Actions, Resources: patterns, Conditions: conditions}})
}

// names reports whether the statement has an action.
func (s policyStatement) names(action string) bool {
	return slices.ContainsFunc(s.Action, func(pattern string) bool { return devicepolicy.Like(strings.ToLower(pattern), action) })
}

// resourcePattern returns the pattern for the last field of an ARN; an empty one for the ARN of another service.
func resourcePattern(arn string) (string, error) {
	fields := strings.SplitN(arn, ":", arnFields)
	head := strings.Join(fields[:len(fields)-1], ":") // a variable there would have hidden a missing field by its colon
	switch isShort := len(fields) < arnFields; {
	case arn != "*" && (fields[0] != "arn" || isShort && fields[len(fields)-1] != "*" || strings.Contains(head, "${")):
		return "", fmt.Errorf("resource %.300q is neither * nor an ARN such as arn:aws:iot:REGION:ACCOUNT:topic/NAME", arn)
	case len(fields) > 2 && !devicepolicy.Like(fields[2], "iot"):
		return "", nil
	case isShort:
		return "*", nil
	}
	return translateVariables(fields[arnFields-1])
}

// isOfFleet reports whether the region and the account in a resource, as far as it has them, match a fleet's. The region of a
// denial is not compared, since the fleet's region may be only the default.
func isOfFleet(arn string, f config.Fleet, denies bool) bool {
	const region, account = 3, 4 // places of the fields
	fields := strings.SplitN(arn, ":", arnFields)
	matches := func(at int, own string) bool { return at >= len(fields) || devicepolicy.Like(fields[at], own) }
	return (denies || matches(region, f.Region)) && matches(account, f.Account)
}

// behind returns patterns that together match the rest of each text which has a prefix and matches a pattern.
func behind(pattern, prefix string) (rests []string) {
	switch {
	case pattern == "":
	case prefix == "":
		return []string{pattern}
	case pattern[0] == '*':
		rest := strings.TrimLeft(pattern, "*")
		for i := range prefix {
			rests = append(rests, behind(rest, prefix[i:])...)
		}
		return slices.Compact(slices.Sorted(slices.Values(append(rests, "*"+rest))))
	case pattern[0] == '?' || pattern[0] == prefix[0]:
		return behind(pattern[1:], prefix[1:])
	}
	return nil
}

// variables has the variables with fixed names, in lower case.
var variables = map[string]string{
	"iot:clientid": devicepolicy.VariableClient, "aws:sourceip": devicepolicy.VariableAddress, "iot:domainname": devicepolicy.VariableHostName,
	"iot:certificateid": devicepolicy.VariableCredential, "iot:connection.thing.thingname": devicepolicy.VariableDevice,
	"iot:connection.thing.thingtypename": devicepolicy.VariableDeviceType, "iot:connection.thing.isattached": devicepolicy.VariableAttached,
}

func translateVariable(name string) (string, error) {
	own := variables[strings.ToLower(name)]
	if key, ok := strings.CutPrefix(name, "iot:Connection.Thing.Attributes["); ok && strings.HasSuffix(key, "]") {
		own = devicepolicy.AttributePrefix + strings.TrimSuffix(key, "]")
	}
	if field, ok := strings.CutPrefix(name, "iot:Certificate."); ok {
		parts := strings.Split(field, ".")
		for i, part := range parts {
			parts[i] = strings.ToLower(part[:min(1, len(part))]) + part[min(1, len(part)):]
		}
		own = devicepolicy.CertificatePrefix + strings.Join(parts, ".")
	}
	if devicepolicy.CheckVariable(own) != nil {
		return "", fmt.Errorf("the variable or condition key %.200q is not supported", name)
	}
	return own, nil
}

func translateVariables(text string) (_ string, err error) {
	text = devicepolicy.Expand(text, strings.Clone, func(name string) string {
		if !devicepolicy.IsEscape(name) {
			var unknown error
			name, unknown = translateVariable(name)
			err = cmp.Or(err, unknown)
		}
		return "${" + name + "}"
	})
	return text, err
}

// operators has the conditions without their variables and values. A negated one holds for a variable without a value.
var operators = map[string]devicepolicy.Condition{
	"StringEquals": {Operator: devicepolicy.Equals}, "StringNotEquals": {Operator: devicepolicy.Equals, Not: true},
	"StringEqualsIgnoreCase": {Operator: devicepolicy.EqualsIgnoreCase}, "StringNotEqualsIgnoreCase": {Operator: devicepolicy.EqualsIgnoreCase, Not: true},
	"StringLike": {Operator: devicepolicy.IsLike}, "StringNotLike": {Operator: devicepolicy.IsLike, Not: true},
	"IpAddress": {Operator: devicepolicy.InNetwork}, "NotIpAddress": {Operator: devicepolicy.InNetwork, Not: true},
	"Bool": {Operator: devicepolicy.EqualsIgnoreCase}, "Null": {Operator: devicepolicy.Exists},
}

func (s policyStatement) conditions() (all []devicepolicy.Condition, _ error) {
	for _, operator := range slices.Sorted(maps.Keys(s.Condition)) {
		for _, key := range slices.Sorted(maps.Keys(s.Condition[operator])) {
			c, err := condition(operator, key, s.Condition[operator][key])
			if err != nil {
				return nil, err
			}
			all = append(all, c)
		}
	}
	return all, nil
}

// condition translates one key of an operator. Every key has one value at most, so the prefixes for sets decide only about its absence.
func condition(operator, key string, values []scalar) (c devicepolicy.Condition, err error) {
	name, forAll := strings.CutPrefix(operator, "ForAllValues:")
	name, forAny := strings.CutPrefix(name, "ForAnyValue:")
	name, ifExists := strings.CutSuffix(name, "IfExists")
	c, known := operators[name]
	if !known {
		return c, fmt.Errorf("the condition operator %.200q is not supported", operator)
	}
	c.IfAbsent = forAll || ifExists || c.Not && !forAny
	if c.Variable, err = translateVariable(key); err != nil {
		return c, err
	}
	if c.Operator == devicepolicy.Exists {
		if operator != name || len(values) != 1 || values[0] != "true" && values[0] != "false" {
			return c, errors.New("the condition operator Null takes true or false")
		}
		c.Not, c.IfAbsent = values[0] == "true", values[0] == "true"
		return c, nil
	}
	for _, v := range values {
		value, err := translateVariables(string(v))
		if err != nil {
			return c, err
		}
		c.Values = append(c.Values, value)
	}
	return c, nil
}
