package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/awsiot"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var awsIoT = fleetDialect{
	new:   func(s *fleet.Service, f config.Fleet) fleet.Dialect { return awsiot.New(s, f) },
	begin: beginAWSIoT,
	hint:  `aws iot list-things --endpoint-url "$AWS_ENDPOINT_URL"`,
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

// beginAWSIoT creates a device with a certificate, and an access key.
func beginAWSIoT(ctx context.Context, t *fleetTrial) (_ []clientVariable, isFirst bool, err error) {
	if isFirst = !t.has(firstDeviceFile) && !t.hasDocumentsIn(t.fleet.VirtualHost) || t.wasInterrupted(); isFirst {
		err = errors.Join(t.createUser(ctx, firstKeyID, object.UserSpec{PrimaryKey: object.NewAccessKey()}), t.createThing(ctx))
	}
	return t.awsVariables(), isFirst, err
}

// wasInterrupted reports whether an earlier start has written the first device's key, and has ended before its certificate.
func (t *fleetTrial) wasInterrupted() bool {
	return t.has(firstDeviceKeyFile) && !t.has(firstDeviceFile) && !t.has(clientEnvFile)
}

// createThing creates the first device. Its key is written first and its certificate last, for wasInterrupted.
func (t *fleetTrial) createThing(ctx context.Context) error {
	f, err := t.fleets.In(t.fleet.VirtualHost)
	if err != nil {
		return err
	}
	statements, err := awsiot.ParsePolicy(firstPolicyText, t.fleet)
	if err != nil {
		return err
	}
	c, keys, err := registry.WithNewKeys(firstDevice, registry.Active)
	if err == nil {
		err = writeFile(t.dir, firstDeviceKeyFile, []byte(keys.Private), privateFile)
	}
	if err != nil {
		return err
	}
	policy, r := registry.Policy{Name: firstPolicy}, f.Registry
	policy.Add(statements, firstPolicyText)
	c.Policies = []string{firstPolicy}
	_, noPolicy := r.Policies.Create(ctx, firstPolicy, policy)
	_, noDevice := r.Devices.Create(ctx, firstDevice, registry.Device{Name: firstDevice})
	_, noCredential := r.Credentials.Create(ctx, c.ID, c)
	for _, err := range [...]error{noPolicy, noDevice, noCredential, r.Attach(ctx, firstDevice, c.ID, true)} {
		if registry.IgnoreExisting(err) != nil {
			return err
		}
	}
	return writeFile(t.dir, firstDeviceFile, []byte(c.PEM()), publicFile)
}

func (t *fleetTrial) awsVariables() (all []clientVariable) {
	set := func(name, value string) {
		all = append(all, clientVariable{name, value, name == "AWS_SECRET_ACCESS_KEY"})
	}
	mqtt, https := t.addresses[0], t.addresses[len(t.addresses)-1]
	host := cmp.Or(t.fleet.Endpoint, cmp.Or(t.fleet.HostNames...), hostOf(https))
	set("AWS_IOT_ENDPOINT", host)
	set("AWS_IOT_MQTT_PORT", portOf(mqtt))
	set("AWS_IOT_HTTPS_PORT", portOf(https))
	set("AWS_ENDPOINT_URL", "https://"+net.JoinHostPort(host, portOf(https)))
	set("AWS_REGION", t.fleet.Region)
	set("AWS_DEFAULT_REGION", t.fleet.Region)
	set("AWS_EC2_METADATA_DISABLED", "true")
	t.hub.SharedAccess().UserOf(firstKeyID, func(key string) bool { //nolint:errcheck // an administrator may have deleted the user
		set("AWS_ACCESS_KEY_ID", firstKeyID)
		set("AWS_SECRET_ACCESS_KEY", key)
		return true
	})
	set("AWS_CA_BUNDLE", t.authority)
	set("NODE_EXTRA_CA_CERTS", t.authority)
	if t.has(firstDeviceFile) {
		set("AWS_IOT_THING", firstDevice)
		set("AWS_IOT_CERT_FILE", filepath.Join(t.dir, firstDeviceFile))
		set("AWS_IOT_KEY_FILE", filepath.Join(t.dir, firstDeviceKeyFile))
	}
	return all
}
