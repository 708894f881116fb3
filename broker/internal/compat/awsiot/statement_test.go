package awsiot

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
)

const anyARN = "arn:aws:iot:eu-west-1:123456789012:"

var ownFleet = config.Fleet{Region: "eu-west-1", Account: "123456789012"}

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.ReplaceAll(strings.Join(statements, ","), "ARN:", anyARN) + `]}`
}

func TestPoliciesAllowWhatTheirTextDoes(t *testing.T) {
	login := devicepolicy.Login{ClientID: "c", Peer: netip.MustParseAddr("10.0.0.1")}
	const all = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	when := func(condition string) string { return policyOf(all[:len(all)-1] + `,"Condition":` + condition + "}") }
	for _, c := range []struct {
		policy, allowed, refused string // the last two are lists of ACTION=RESOURCE
	}{
		{policyOf(`{"Effect":"Allow","Action":"iot:*","Resource":"ARN:topic/a/*"}`), "publish=a/b/c retain=a/ receive=a/b", "subscribe=a/b connect=a/b publish=a"},
		{policyOf(`{"Effect":"Allow","Action":["IOT:PUB*","iot:Subscribe"],"Resource":"ARN:topic*"}`), "publish=x subscribe=#", "receive=x retain=x"},
		{policyOf(`{"Effect":"Allow","Action":"iot:*","Resource":"ARN:*/x"}`), "publish=x publish=a/x connect=x", "publish=ax"},
		{policyOf(`{"Effect":"Allow","Action":"iot:*","Resource":["arn:aws:s3:::*","arn:aws:greengrass:*"]}`), "", "publish=x connect=c"},
		{policyOf(`{"Effect":"Allow","Action":"iot:Connect","Resource":"arn:aws:iot:*"}`), "connect=c", "publish=x"},
		{policyOf(all, `{"Effect":"Deny","Action":"iot:Receive","Resource":"ARN:topic/${iot:ClientId}/?"}`), "receive=c/ab receive=d/a", "receive=c/a"},
		{policyOf(`{"Effect":"Allow","Action":"iotjobsdata:Describe*","Resource":"ARN:thing/c"}`), "get-job=c", "list-jobs=c update-job=c"},
		{policyOf(`{"Effect":"Allow","Action":"iot:*","Resource":["arn:aws:iot:*:999999999999:topic/a","arn:aws:iot:us-east-1:*","arn:aws:iot:eu-*:*:topic/b"]}`), "publish=b", "publish=a connect=c"},
		{policyOf(all, `{"Effect":"Deny","Action":"iot:*","Resource":"arn:aws:iot:eu-west-1:999999999999:topic/a"}`), "publish=a", ""},
		{policyOf(all, `{"Effect":"Deny","Action":"iot:*","Resource":"arn:aws:iot:us-east-2:123456789012:topic/a"}`), "publish=b", "publish=a"},
		{when(`{"Bool":{"iot:Connection.Thing.IsAttached":true}}`), "", "connect=c"},
		{when(`{"IpAddress":{"aws:SourceIp":["10.0.0.0/8"]},"StringLike":{"iot:ClientId":"?"}}`), "connect=c", ""},
		{when(`{"StringEquals":{"iot:Connection.Thing.Attributes[a]":"b"}}`), "", "connect=c"},
		{when(`{"ForAllValues:StringEquals":{"iot:Connection.Thing.Attributes[a]":"b"}}`), "connect=c", ""},
		{when(`{"Null":{"iot:Certificate.Subject.CommonName":"false"}}`), "", "connect=c"},
	} {
		statements, err := ParsePolicy(c.policy, ownFleet)
		if err != nil {
			t.Fatal(err)
		}
		rights := devicepolicy.Compile(devicepolicy.Bind(statements, &login))
		for want, list := range map[bool]string{true: c.allowed, false: c.refused} {
			for question := range strings.FieldsSeq(list) {
				if action, resource, _ := strings.Cut(question, "="); rights.Allows(devicepolicy.Action(action), resource, "c") != want {
					t.Errorf("%s allows %s: %t", c.policy, question, !want)
				}
			}
		}
	}
}

func TestPoliciesWithUnknownPartsAreRefusedByName(t *testing.T) {
	for name, statement := range map[string]string{
		"NotResource":      `{"Effect":"Deny","Action":"*","NotResource":"*"}`,
		"Principal":        `{"Effect":"Allow","Action":"*","Resource":"*","Principal":"*"}`,
		"Effect":           `{"Effect":"allow","Action":"*","Resource":"*"}`,
		"topic/a":          `{"Effect":"Deny","Action":"*","Resource":"topic/a"}`,
		"neither":          `{"Effect":"Deny","Action":"*","Resource":"arn:aws:iot:*:topic/${iot:ClientId}"}`,
		"aws:username":     `{"Effect":"Deny","Action":"*","Resource":"ARN:topic/${aws:username}"}`,
		"DateLessThan":     `{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"DateLessThan":{"aws:CurrentTime":"2020-01-01"}}}`,
		"aws:SourceVpc":    `{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringEquals":{"aws:SourceVpc":"x"}}}`,
		"is no network":    `{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"NotIpAddress":{"aws:SourceIp":"home"}}}`,
		"has no Statement": ``,
	} {
		if _, err := ParsePolicy(policyOf(statement), ownFleet); err == nil || !strings.Contains(err.Error(), name) || exceptionOf(err).name != "MalformedPolicyException" {
			t.Errorf("%s is answered with %v", statement, err)
		}
	}
}

func FuzzParsePolicy(f *testing.F) {
	f.Add(policyOf(`{"Effect":"Allow","Action":"iot:*","Resource":"ARN:*?*t${iot:ClientId}","Condition":{"Null":{"iot:ClientId":false}}}`))
	f.Fuzz(func(t *testing.T, text string) {
		if statements, err := ParsePolicy(text, ownFleet); err == nil && devicepolicy.Check(statements) != nil {
			t.Errorf("the registry refuses the translation of %s: %v", text, devicepolicy.Check(statements))
		}
	})
}
