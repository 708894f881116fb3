package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/awsiot"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The first start with the dialect aws-iot creates a device and an access key. Later starts create neither again, so an administrator can
// delete them. Every start writes client.env.

const (
	firstDevice = "first-device"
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

// A fleetTrial is the start of a broker with the dialect aws-iot.
type fleetTrial struct {
	*Server
	fleet     config.Fleet
	dir       string // absolute
	addresses []netip.AddrPort
	authority string // the file of a generated one; empty for none
}

// beginFleetTrial returns the certificates of the listeners for devices, if it has generated them.
func (s *Server) beginFleetTrial(ctx context.Context, addresses []netip.AddrPort, hasCertificate bool) (generated *listener.Certificates, err error) {
	fleets := s.options.Config.AllFleets()
	t := &fleetTrial{Server: s, addresses: addresses}
	t.fleet = fleets[slices.IndexFunc(fleets, func(f config.Fleet) bool { return f.Dialect == config.DialectAWSIoT })]
	if t.dir, err = filepath.Abs(s.options.Config.DataDir); err == nil && !hasCertificate {
		generated, err = t.generateCertificate(fleets)
	}
	if err != nil {
		return nil, fmt.Errorf("generate a certificate for the listeners of devices: %w", err)
	}
	isFirst := !t.has(firstDeviceFile) && !s.hasDocumentsIn(t.fleet.VirtualHost) || t.wasInterrupted()
	if isFirst {
		if err := errors.Join(t.createKey(ctx), t.createDevice(ctx)); err != nil {
			return nil, fmt.Errorf("create the first device and access key: %w", err)
		}
	}
	return generated, t.tellClients(isFirst)
}

func (s *Server) hasDocumentsIn(vhost string) bool {
	v, err := s.hub.VirtualHost(vhost)
	return err == nil && v.Documents().Len() > 0
}

// wasInterrupted reports whether an earlier start has written the first device's key, and has ended before its certificate.
func (t *fleetTrial) wasInterrupted() bool {
	return t.has(firstDeviceKeyFile) && !t.has(firstDeviceFile) && !t.has(clientEnvFile)
}

func (t *fleetTrial) has(file string) bool {
	_, err := os.Stat(filepath.Join(t.dir, file))
	return err == nil
}

func (t *fleetTrial) generateCertificate(fleets []config.Fleet) (*listener.Certificates, error) {
	var names []string
	for _, f := range fleets {
		names = append(append(names, f.HostNames...), f.Endpoint)
	}
	if err := ensureIssued(t.dir, t.addresses, names); err != nil {
		return nil, err
	}
	files := config.TLS{CertFile: filepath.Join(t.dir, issuedFile), KeyFile: filepath.Join(t.dir, issuedKeyFile), MinVersion: t.options.Config.TLS.MinVersion}
	t.authority = filepath.Join(t.dir, authorityFile)
	certificates := listener.NewCertificates(files)
	_, err := certificates.Load()
	return certificates, err
}

// createKey creates the user behind the access key. It is no administrator, so guest goes on working until there is one.
func (t *fleetTrial) createKey(ctx context.Context) error {
	if t.hub.Authority().HasUser(firstKeyID) {
		return nil
	}
	var changes []object.Change
	add := func(kind object.Kind, vhost, name string, spec any) {
		o, _ := object.New(kind, vhost, name, spec) // the specs are plain data
		changes = append(changes, object.Change{Object: o})
	}
	add(object.KindVirtualHost, "", t.fleet.VirtualHost, object.VirtualHostSpec{})
	add(object.KindUser, "", firstKeyID, object.UserSpec{PrimaryKey: object.NewAccessKey(), Tags: []string{string(management.Policymaker)}})
	add(object.KindPermission, t.fleet.VirtualHost, firstKeyID, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	return t.applyWith(ctx, "", slices.DeleteFunc(changes, t.provisioner.namesExistingHost), hub.ApplyOptions{KeepGuest: true})
}

// createDevice creates the first device. Its key is written first and its certificate last, for wasInterrupted.
func (t *fleetTrial) createDevice(ctx context.Context) error {
	f, err := t.fleets.In(t.fleet.VirtualHost)
	if err != nil {
		return err
	}
	statements, err := awsiot.ParsePolicy(firstPolicyText)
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
		if err != nil && !errors.Is(err, document.ErrExists) {
			return err
		}
	}
	return writeFile(t.dir, firstDeviceFile, []byte(c.PEM()), publicFile)
}

// tellClients writes the variables with which clients connect, and prints them. The secret is printed only once, since the output may go
// into a log.
func (t *fleetTrial) tellClients(printsSecret bool) error {
	var written, printed strings.Builder
	set := func(name, value string) {
		line := "export " + shellAssignment(name, value)
		if written.WriteString(line); printsSecret || name != "AWS_SECRET_ACCESS_KEY" {
			printed.WriteString(line)
		}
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
	if t.authority != "" {
		set("AWS_CA_BUNDLE", t.authority)
		set("NODE_EXTRA_CA_CERTS", t.authority)
	}
	if t.has(firstDeviceFile) {
		set("AWS_IOT_THING", firstDevice)
		set("AWS_IOT_CERT_FILE", filepath.Join(t.dir, firstDeviceFile))
		set("AWS_IOT_KEY_FILE", filepath.Join(t.dir, firstDeviceKeyFile))
	}
	if err := writeFile(t.dir, clientEnvFile, []byte(written.String()), privateFile); err != nil {
		t.logger.Warn("cannot write "+clientEnvFile, "error", err) // a broker on a full disk has to start
	}
	if t.options.PrintTo == nil {
		return nil
	}
	_, err := io.WriteString(t.options.PrintTo, "# To connect, source "+filepath.Join(t.dir, clientEnvFile)+", and run for example: aws iot list-things --endpoint-url \"$AWS_ENDPOINT_URL\"\n"+printed.String())
	return err
}
