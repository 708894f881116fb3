package awsiot

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Vendor is the row of AWS IoT Core in the server's table.
var Vendor = compat.Vendor{
	Dialect:    config.DialectAWSIoT,
	NewDialect: New,
	BeginTrial: beginTrial,
	Hint:       `aws iot list-things --endpoint-url "$AWS_ENDPOINT_URL"`,
}

const (
	firstPolicy = "own-topics"
	firstKeyID  = "TURNSTONETRIAL"
)

// firstPolicyText lets a thing connect under its name, and use its shadows, its jobs, and the topics below things/NAME/.
const firstPolicyText = `{
  "Version": "2012-10-17",
  "Statement": [
    {"Effect": "Allow", "Action": "iot:Connect", "Resource": "arn:aws:iot:*:*:client/${iot:Connection.Thing.ThingName}"},
    {
      "Effect": "Allow",
      "Action": ["iot:Publish", "iot:RetainPublish", "iot:Subscribe", "iot:Receive"],
      "Resource": [
        "arn:aws:iot:*:*:topic/$aws/things/${iot:Connection.Thing.ThingName}/*",
        "arn:aws:iot:*:*:topicfilter/$aws/things/${iot:Connection.Thing.ThingName}/*",
        "arn:aws:iot:*:*:topic/things/${iot:Connection.Thing.ThingName}/*",
        "arn:aws:iot:*:*:topicfilter/things/${iot:Connection.Thing.ThingName}/*"
      ]
    }
  ]
}`

// beginTrial creates a device with a certificate, and an access key.
func beginTrial(ctx context.Context, t *compat.Trial) (_ []compat.Variable, isFirst bool, err error) {
	if isFirst = !t.Has(compat.FirstDeviceFile) && !t.HasDocuments() || wasInterrupted(t); isFirst {
		err = errors.Join(t.CreateUser(ctx, firstKeyID, object.UserSpec{PrimaryKey: object.NewAccessKey()}), createFirstThing(ctx, t))
	}
	return variablesOf(t), isFirst, err
}

// wasInterrupted reports whether an earlier start has written the first device's key, and has ended before its certificate.
func wasInterrupted(t *compat.Trial) bool {
	return t.Has(compat.FirstDeviceKeyFile) && !t.Has(compat.FirstDeviceFile) && !t.Has(compat.ClientEnvFile)
}

// createFirstThing creates the first device. Its key is written first and its certificate last, for wasInterrupted.
func createFirstThing(ctx context.Context, t *compat.Trial) error {
	f, err := t.Fleets.In(t.Fleet.VirtualHost)
	if err != nil {
		return err
	}
	statements, err := ParsePolicy(firstPolicyText, t.Fleet)
	if err != nil {
		return err
	}
	c, keys, err := registry.WithNewKeys(compat.FirstDevice, registry.Active)
	if err == nil {
		err = t.WriteFile(t.Dir, compat.FirstDeviceKeyFile, []byte(keys.Private), compat.PrivateFile)
	}
	if err != nil {
		return err
	}
	policy, r := registry.Policy{Name: firstPolicy}, f.Registry
	policy.Add(statements, firstPolicyText)
	c.Policies = []string{firstPolicy}
	_, noPolicy := r.Policies.Create(ctx, firstPolicy, policy)
	_, noDevice := r.Devices.Create(ctx, compat.FirstDevice, registry.Device{Name: compat.FirstDevice})
	_, noCredential := r.Credentials.Create(ctx, c.ID, c)
	for _, err := range [...]error{noPolicy, noDevice, noCredential, r.Attach(ctx, compat.FirstDevice, c.ID, true)} {
		if registry.IgnoreExisting(err) != nil {
			return err
		}
	}
	return t.WriteFile(t.Dir, compat.FirstDeviceFile, []byte(c.PEM()), compat.PublicFile)
}

func variablesOf(t *compat.Trial) (all []compat.Variable) {
	set := func(name, value string) {
		all = append(all, compat.Variable{Name: name, Value: value, IsSecret: name == "AWS_SECRET_ACCESS_KEY"})
	}
	mqtt, https := t.Addresses[0], t.Addresses[len(t.Addresses)-1]
	host := cmp.Or(t.Fleet.Endpoint, cmp.Or(t.Fleet.HostNames...), compat.HostOf(https))
	set("AWS_IOT_ENDPOINT", host)
	set("AWS_IOT_MQTT_PORT", compat.PortOf(mqtt))
	set("AWS_IOT_HTTPS_PORT", compat.PortOf(https))
	set("AWS_ENDPOINT_URL", "https://"+net.JoinHostPort(host, compat.PortOf(https)))
	set("AWS_REGION", t.Fleet.Region)
	set("AWS_DEFAULT_REGION", t.Fleet.Region)
	set("AWS_EC2_METADATA_DISABLED", "true")
	t.Hub.SharedAccess().UserOf(firstKeyID, func(key string) bool { //nolint:errcheck // an administrator may have deleted the user
		set("AWS_ACCESS_KEY_ID", firstKeyID)
		set("AWS_SECRET_ACCESS_KEY", key)
		return true
	})
	set("AWS_CA_BUNDLE", t.Authority)
	set("NODE_EXTRA_CA_CERTS", t.Authority)
	if t.Has(compat.FirstDeviceFile) {
		set("AWS_IOT_THING", compat.FirstDevice)
		set("AWS_IOT_CERT_FILE", filepath.Join(t.Dir, compat.FirstDeviceFile))
		set("AWS_IOT_KEY_FILE", filepath.Join(t.Dir, compat.FirstDeviceKeyFile))
	}
	return all
}
