package awsiot

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
)

// A template says what provisioning makes of a device's parameters. It is a small part of CloudFormation's language.
type template struct {
	AWSTemplateFormatVersion, Description string

	Parameters map[string]struct {
		Type, Description string
		Default           *scalar
	}
	Mappings            map[string]map[string]map[string]any
	DeviceConfiguration map[string]any
	Resources           map[string]struct {
		Type             string
		Properties       map[string]any
		OverrideSettings map[string]string
	}
}

const (
	thingResource       = "AWS::IoT::Thing"
	certificateResource = "AWS::IoT::Certificate"
	policyResource      = "AWS::IoT::Policy"

	// certificateParameter has the ID of the certificate that a device has got. The device cannot set it.
	certificateParameter = certificateResource + "::Id"

	maxTemplateBytes = 20 << 10
	maxTemplateDepth = 16
	// maxEvaluatedBytes bounds all texts that the functions of one template produce.
	maxEvaluatedBytes = 256 << 10
)

func parseTemplate(body string) (*template, error) {
	t := new(template)
	if len(body) > maxTemplateBytes {
		return nil, invalid("a template can have at most %d bytes", maxTemplateBytes)
	}
	text, err := jsondoc.Parse([]byte(body), maxTemplateDepth)
	if err == nil {
		err = deviceapi.DecodeStrictly(text, t)
	}
	if err == nil {
		err = t.checkFunctions(text)
	}
	if err != nil {
		return nil, invalid("cannot use the template: %v", err)
	}
	counts, p := make(map[string]int), new(plan)
	properties := map[string]any{thingResource: &p.thing, certificateResource: &p.certificate, policyResource: new(plannedPolicy)}
	for name, r := range t.Resources {
		if counts[r.Type]++; properties[r.Type] == nil {
			return nil, invalid("resource %q of the template has the type %.100q, which is not supported", name, r.Type)
		}
		for property := range r.Properties { // their values are known only with a device's parameters
			if err := deviceapi.DecodeStrictly(fields{property: json.RawMessage("null")}.encode(), properties[r.Type]); err != nil {
				return nil, invalid("cannot use resource %q of the template: %v", name, err)
			}
		}
	}
	if counts[certificateResource] != 1 || counts[thingResource] > 1 {
		return nil, invalid("a template needs one resource %s, and at most one %s", certificateResource, thingResource)
	}
	return t, nil
}

var functions = []string{"Ref", "Fn::Join", "Fn::Select", "Fn::Split", "Fn::Sub", "Fn::FindInMap"}

// checkFunctions refuses an unknown function or parameter when the template is stored, and not when the first device uses it.
func (t *template) checkFunctions(v jsondoc.Value) (err error) {
	if name, isText := v.Get("Ref").Text(); isText && !strings.HasPrefix(name, "AWS::") {
		if _, declared := t.Parameters[name]; !declared {
			return fmt.Errorf("it refers to %.200q, which is not among its Parameters", name)
		}
	}
	for quoted, member := range v.Members() {
		if name, _ := quoted.Text(); strings.HasPrefix(name, "Fn::") && !slices.Contains(functions, name) {
			return fmt.Errorf("the function %.100s is not supported", name)
		}
		err = errors.Join(err, t.checkFunctions(member))
	}
	for element := range v.Elements() {
		err = errors.Join(err, t.checkFunctions(element))
	}
	return err
}

// An evaluation replaces the functions in the values of a template. It keeps its first error.
type evaluation struct {
	*template
	values map[string]any // of the parameters
	left   int            // bytes
	err    error
}

// newEvaluation takes the parameters that the template declares, and fixed ones.
func newEvaluation(t *template, given, fixed map[string]string) *evaluation {
	e := &evaluation{template: t, values: make(map[string]any), left: maxEvaluatedBytes}
	for name, p := range t.Parameters {
		value, has := given[name]
		if !has && p.Default != nil {
			value, has = string(*p.Default), true
		}
		if has && (p.Type == "CommaDelimitedList" || strings.HasPrefix(p.Type, "List<")) {
			e.values[name] = e.split(",", value)
		} else if has {
			e.values[name] = value
		}
	}
	for name, value := range fixed {
		e.values[name] = value
	}
	return e
}

func (e *evaluation) fail(format string, args ...any) any {
	if e.err == nil {
		e.err = invalid(format, args...)
	}
	return ""
}

// count counts a text that the evaluation produces, and returns it unless there are too many.
func (e *evaluation) count(text string) string {
	const overhead = 16
	if e.left -= len(text) + overhead; e.left < 0 {
		e.fail("the template produces more than %d bytes from these parameters", maxEvaluatedBytes)
		return ""
	}
	return text
}

// into evaluates a value, and decodes the result.
func (e *evaluation) into(target any, v map[string]any) {
	text, err := json.Marshal(e.value(v))
	if err == nil {
		err = deviceapi.DecodeStrictly(text, target)
	}
	if err != nil {
		e.fail("cannot use the template: %v", err)
	}
}

func (e *evaluation) value(v any) any {
	switch v := v.(type) {
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = e.value(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if out[name] = e.value(v[name]); len(v) == 1 && slices.Contains(functions, name) {
				return e.call(name, out[name])
			}
		}
		return out
	}
	return v
}

func (e *evaluation) text(v any) string {
	switch v := v.(type) {
	case string:
		return e.count(v)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return e.fail("a function of the template has got no string where it needs one").(string)
}

func (e *evaluation) reference(name string, from map[string]any) any {
	switch v := from[name].(type) {
	case nil:
		return e.fail("parameter %.200q has no value", name)
	case []any:
		out := make([]any, 0, len(v))
		for i := 0; i < len(v) && e.err == nil; i++ {
			out = append(out, e.text(v[i]))
		}
		return out
	default:
		return e.text(v)
	}
}

func (e *evaluation) split(separator, text string) (parts []any) {
	for part := range strings.SplitSeq(text, separator) {
		if parts = append(parts, e.count(part)); e.err != nil {
			break
		}
	}
	return parts
}

// call takes arguments that are evaluated.
func (e *evaluation) call(function string, argument any) any {
	args, isList := argument.([]any)
	if !isList {
		args = []any{argument}
	}
	var last []any // the second of two arguments, if it is a list
	if len(args) == 2 {
		last, _ = args[1].([]any)
	}
	switch n := len(args); {
	case function == "Ref" && n == 1:
		return e.reference(e.text(args[0]), e.values)
	case function == "Fn::Sub" && (n == 1 || n == 2):
		own, _ := args[n-1].(map[string]any)
		return e.substitute(e.text(args[0]), own)
	case function == "Fn::Split" && n == 2:
		return e.split(e.text(args[0]), e.text(args[1]))
	case function == "Fn::Join" && n == 2 && last != nil:
		var b strings.Builder
		for i, part := range last {
			if i > 0 {
				b.WriteString(e.text(args[0]))
			}
			b.WriteString(e.text(part))
		}
		return b.String()
	case function == "Fn::Select" && n == 2:
		if i, err := strconv.Atoi(e.text(args[0])); err == nil && i >= 0 && i < len(last) {
			return last[i]
		}
		return e.fail("Fn::Select has no such element")
	case function == "Fn::FindInMap" && n == 3:
		if v, found := e.Mappings[e.text(args[0])][e.text(args[1])][e.text(args[2])]; found {
			e.count(fmt.Sprint(v))
			return v
		}
		return e.fail("Fn::FindInMap finds nothing for %.200q", args)
	}
	return e.fail("%s has the wrong arguments", function)
}

func (e *evaluation) substitute(text string, own map[string]any) string {
	return devicepolicy.Expand(text, strings.Clone, func(name string) string {
		if literal, ok := strings.CutPrefix(name, "!"); ok {
			return "${" + literal + "}"
		}
		if own[name] != nil {
			return e.text(own[name])
		}
		return e.text(e.reference(name, e.values))
	})
}
