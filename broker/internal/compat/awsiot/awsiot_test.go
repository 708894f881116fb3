package awsiot

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
)

func TestEveryHandlerHasAnOperation(t *testing.T) {
	for api, some := range handlers {
		for name := range some {
			if !strings.Contains(operationList, "\n"+api+" "+name+" ") {
				t.Errorf("the %s API has no operation %s", api, name)
			}
		}
	}
}

func TestEveryOperationIsFoundAtItsPath(t *testing.T) {
	for line := range strings.Lines(operationList) {
		f := strings.Fields(line)
		if f[0] == "#" {
			continue
		}
		r := &deviceapi.Request{Request: &http.Request{Method: f[2]}, Path: strings.Split(f[3][1:], "/")}
		if f[0] == controlAPI {
			r.Note = "iot"
		}
		if api, name, _ := operationOf(r); api != f[0] || name != f[1] {
			t.Errorf("%s %s leads to %s of the %s API, want %s", f[2], f[3], name, api, f[1])
		}
	}
}

func TestOnlyRequestsAreOpenBelowTheReservedPrefix(t *testing.T) {
	d := New(nil, config.Fleet{})
	requests := strings.Fields(`things/t/shadow/get things/t/shadow/name/n/update things/t/jobs/get things/t/jobs/$next/get things/t/jobs/j/dance
		certificates/create/cbor provisioning-templates/p/provision/json`)
	reserved := strings.Fields(`things/t/shadow/update/accepted things/t/shadow/update/delta things/t/shadow/name//get things/t/shadow/x/get
		things/t/jobs/notify things/t/jobs/notify-next things/t/jobs/get/accepted things/t/jobs/j/update/rejected events/presence/connected/c
		certificates/create/json/accepted certificates/create/xml rules json`)
	for _, topic := range slices.Concat(requests, reserved, []string{""}) {
		if service, err := d.Resolve(reservedPrefix + topic); (service != nil) != slices.Contains(requests, topic) || (service == nil) == (err == nil) {
			t.Errorf("%s is a request: %t, %v", topic, service != nil, err)
		}
	}
}

// FuzzShadowUpdates checks that whatever two updates are accepted, all responses are JSON.
func FuzzShadowUpdates(f *testing.F) {
	f.Add(`{"state":{"desired":{"a":{"timestamp":1},"b":[[],{"c":{}}]}}}`, `{"state":{"desired":{"a":2},"reported":{"b":1}},"clientToken":"\""}`)
	f.Add(`{"state":{"desired":{"a":1}}}`, `{"state":{"desired":{"a":{"b":null,"c":[]}}}}`)
	f.Add(`{"state":{}}`, `{"state":null}`)
	f.Fuzz(func(t *testing.T, first, second string) {
		c := new(devicedoc.Change)
		for _, payload := range []string{first, second} {
			var e devicedoc.Edit
			if err := (shadowCall{operation: "update"}).parse([]byte(payload), &e); err != nil {
				return
			}
			c.Before, c.Patch, c.Token = c.After, e.Patch, e.Token
			c.After = devicedoc.Document{Body: jsondoc.Merge(c.Before.Body, e.Patch), Times: jsondoc.Merge(c.Before.Times, jsondoc.Stamp(e.Patch, 1))}
			for _, response := range [][]byte{updateResponse(c), documentsResponse(c), deltaResponse(c, deltaOf(c.After)), getResponse(c.After, c.Token)} {
				if response != nil && !json.Valid(response) {
					t.Fatalf("%s is no JSON", response)
				}
			}
		}
	})
}

func planOf(thing string, parameters map[string]string) (*plan, error) {
	const body = `{
		"Parameters": {"Serial": {"Type": "String"}, "Site": {"Type": "String", "Default": "north"}, "AWS::IoT::Certificate::Id": {"Type": "String"}},
		"Mappings": {"Sites": {"north": {"Code": "N"}}},
		"Resources": {"thing": {"Type": "AWS::IoT::Thing", "Properties": {"ThingName": %s}}, "certificate": {"Type": "AWS::IoT::Certificate"}}}`
	return (&Dialect{settings: config.Fleet{Region: "r"}}).plan(fmt.Sprintf(body, thing), parameters, "id")
}

func TestFunctionsOfTemplates(t *testing.T) {
	given := map[string]string{"Serial": "a-b", certificateParameter: "forged", "Undeclared": "x"}
	for thing, want := range map[string]string{
		`{"Ref": "AWS::IoT::Certificate::Id"}`:                         "id",
		`{"Fn::Join": ["_", ["pump", {"Ref": "Serial"}, 7]]}`:          "pump_a-b_7",
		`{"Fn::Select": [1, {"Fn::Split": ["-", {"Ref": "Serial"}]}]}`: "b",
		`{"Fn::Sub": ["${Site}.${x}.${AWS::Region}", {"x": "y"}]}`:     "north.y.r",
		`{"Fn::FindInMap": ["Sites", {"Ref": "Site"}, "Code"]}`:        "N",
	} {
		if p, err := planOf(thing, given); err != nil || p.thing.ThingName != want {
			t.Errorf("%s gives %+v, want %q: %v", thing, p, want, err)
		}
	}
	given["Site"] = strings.Repeat("x", 100_000)
	for thing, want := range map[string]string{
		`{"Ref": "Undeclared"}`: "not among its Parameters", `{"Fn::Sub": "${Undeclared}"}`: "has no value",
		`{"Fn::Base64": "x"}`: "Fn::Base64", `{"Fn::Select": [2, ["a"]]}`: "no such element", `{"Fn::Join": []}`: "wrong arguments",
		`"a/b"`: "name of a thing", `{"Fn::Join": [{"Ref": "Site"}, {"Fn::Split": ["", {"Ref": "Site"}]}]}`: "produces more than",
	} {
		if _, err := planOf(thing, given); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s fails with %v, want %q", thing, err, want)
		}
	}
}

func TestATemplateWithAnUnknownPropertyIsRefusedAtOnce(t *testing.T) {
	_, err := parseTemplate(`{"Resources": {"c": {"Type": "AWS::IoT::Certificate"}, "t": {"Type": "AWS::IoT::Thing", "Properties": {"BillingGroup": "b"}}}}`)
	if err == nil || !strings.Contains(err.Error(), "BillingGroup") {
		t.Errorf("the error is %v", err)
	}
}
