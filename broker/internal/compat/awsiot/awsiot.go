// Package awsiot is the dialect of AWS IoT Core: its reserved topics, its three HTTP APIs, and its presence events. It only translates.
// Things are the devices of service/fleet, certificates their credentials, and shadows their documents.
//
//	awsiot.go, presence.go           topics and events
//	vendor.go                        the row in the server's table, and the first credentials
//	shadow.go, execution.go          the requests of devices, over MQTT and HTTP
//	provisioning.go, template.go     fleet provisioning
//	api.go, page.go                  HTTP: signatures, operations, errors and lists
//	message.go                       publishing and retained messages over HTTP
//	thing.go, group.go, certificate.go, policy.go, job.go, rule.go, tag.go, templates.go    the control API
//	statement.go                     the language of policies
package awsiot

import (
	"context"
	"strings"

	"golang.org/x/time/rate"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
)

// A Dialect serves one fleet.
type Dialect struct {
	fleets   *fleet.Service
	settings config.Fleet
	issuing  *rate.Limiter // of the certificates that devices ask this node for
}

var _ interface {
	deviceapi.Dialect
	dialect.Presence
	devicedoc.Notifier
	job.Notifier
	fleet.Languages
} = (*Dialect)(nil)

// New returns the dialect for an entry of config.Config.AllFleets.
func New(fleets *fleet.Service, settings config.Fleet) fleet.Dialect {
	return &Dialect{fleets: fleets, settings: settings, issuing: rate.NewLimiter(certificatesPerSecond, certificateBurst)}
}

// ParsePolicy implements fleet.Languages.
func (d *Dialect) ParsePolicy(text string) ([]devicepolicy.Statement, error) {
	return ParsePolicy(text, d.settings)
}

// CheckTemplate implements fleet.Languages.
func (*Dialect) CheckTemplate(body string) error {
	_, err := parseTemplate(body)
	return err
}

const (
	reservedPrefix = "$aws/"
	thingsPrefix   = reservedPrefix + "things/"
	accepted       = "/accepted"
	rejected       = "/rejected"

	// maxPayload bounds a request over MQTT.
	maxPayload = 128 << 10
	// maxClientToken bounds the text by which a client recognises a response.
	maxClientToken = 64
)

// A topicRequest is a message to a reserved topic.
type topicRequest struct {
	*dialect.Request
	topic string
	fleet *fleet.Fleet
}

type topicService func(context.Context, topicRequest) error

// Resolve implements dialect.Dialect.
func (d *Dialect) Resolve(topic string) (dialect.Service, error) {
	rest, ok := strings.CutPrefix(topic, reservedPrefix)
	if !ok || strings.HasPrefix(topic, ingestPrefix) {
		return nil, nil
	}
	var serve topicService
	switch levels := strings.Split(rest, "/"); {
	case len(levels) > 3 && levels[0] == "things" && levels[2] == "shadow":
		serve = shadowService(levels[1], levels[3:])
	case len(levels) > 3 && levels[0] == "things" && levels[2] == "jobs":
		serve = executionService(levels[1], levels[3:])
	default:
		serve = d.provisioningService(levels)
	}
	if serve == nil {
		return nil, errcode.Errorf(errcode.Refused, "'%s' is reserved, and is no request about shadows, jobs, provisioning or rules", topic)
	}
	return func(ctx context.Context, r *dialect.Request) error {
		f, err := d.fleets.In(d.settings.VirtualHost)
		if err != nil {
			return err
		}
		return f.Serve(ctx, len(r.Payload), func() error { return serve(ctx, topicRequest{r, topic, f}) })
	}, nil
}

// Discloses implements dialect.Disclosing. Rules take the requests about shadows and jobs, and not those for provisioning, which have secrets.
func (*Dialect) Discloses(topic string) bool {
	return strings.HasPrefix(topic, reservedPrefix+"things/")
}

// The kinds of resources in ARNs.
const (
	kindThing       = "thing"
	kindGroup       = "thinggroup"
	kindType        = "thingtype"
	kindCertificate = "cert"
	kindPolicy      = "policy"
	kindJob         = "job"
	kindRule        = "rule"
	kindTemplate    = "provisioningtemplate"
)

func (d *Dialect) arn(kind, name string) string {
	return "arn:aws:iot:" + d.settings.Region + ":" + d.settings.Account + ":" + kind + "/" + name
}

// arnFields is the number of an ARN's fields: arn, partition, service, region, account and resource.
const arnFields = 6

// parseARN returns the resource of an ARN; an empty kind if the text is none. It ignores region and account, so that the ARNs in the
// scripts of an earlier installation go on working.
func parseARN(arn string) (kind, name string) {
	fields := strings.SplitN(arn, ":", arnFields)
	if len(fields) < arnFields || fields[0] != "arn" || fields[2] != "iot" {
		return "", ""
	}
	if kind, name, _ = strings.Cut(fields[arnFields-1], "/"); name == "" {
		return "", ""
	}
	return kind, name
}

// nameIn returns the name in the ARN of a kind of resource.
func nameIn(arn, kind string) (string, error) {
	if has, name := parseARN(arn); has == kind {
		return name, nil
	}
	return "", invalid("%.300q is no ARN of the form arn:aws:iot:REGION:ACCOUNT:%s/NAME", arn, kind)
}

func invalid(format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, format, args...)
}

// constant returns a status as the API spells it.
func constant[T ~string](status T) string {
	return strings.ToUpper(strings.ReplaceAll(string(status), "-", "_"))
}

// fromConstant is the reverse of constant.
func fromConstant[T ~string](text string) T {
	return T(strings.ToLower(strings.ReplaceAll(text, "_", "-")))
}
