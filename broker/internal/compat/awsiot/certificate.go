package awsiot

import (
	"cmp"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

const (
	// commonName is the subject of certificates with new keys. Policies may compare it.
	commonName = "AWS IoT Certificate"

	pendingActivation = "PENDING_ACTIVATION"
	exclusiveThing    = "EXCLUSIVE_THING"
	nonExclusiveThing = "NON_EXCLUSIVE_THING"
)

func statusName(s registry.Status) string {
	if s == registry.Pending {
		return pendingActivation
	}
	return constant(s)
}

func parseStatus(name string) registry.Status {
	if strings.EqualFold(name, pendingActivation) || strings.EqualFold(name, "PendingActivation") {
		return registry.Pending
	}
	return fromConstant[registry.Status](name)
}

// firstStatus returns the status of a certificate that a request creates.
func (r *call) firstStatus() registry.Status {
	if r.flag("setAsActive") {
		return registry.Active
	}
	return registry.Inactive
}

// addCertificate stores a certificate, unless its making has failed. The result is not nil.
func (r *call) addCertificate(c registry.Credential, err error) (fields, error) {
	if err == nil {
		_, err = r.registry.Credentials.Create(r.ctx, c.ID, c)
	}
	r.args = []string{c.ID}
	return fields{"certificateArn": r.arn(kindCertificate, c.ID), "certificateId": c.ID, "certificatePem": c.PEM()}, err
}

func createKeys(r *call) (any, error) {
	c, keys, err := registry.WithNewRSAKeys(commonName, r.firstStatus())
	out, err := r.addCertificate(c, err)
	out["keyPair"] = fields{"PublicKey": keys.Public, "PrivateKey": keys.Private}
	return out, err
}

type signingRequest struct {
	Request string `json:"certificateSigningRequest"`
}

func createFromRequest(r *call, in signingRequest) (any, error) {
	return r.addCertificate(registry.FromRequest(in.Request, r.firstStatus()))
}

type registerCertificateRequest struct {
	Certificate string `json:"certificatePem"`
	Authority   string `json:"caCertificatePem"`
	Status      string `json:"status"`
}

func registerCertificate(r *call, in registerCertificateRequest) (any, error) {
	c, err := registry.FromCertificate(in.Certificate, cmp.Or(parseStatus(in.Status), r.firstStatus()))
	if err == nil && in.Authority != "" {
		err = checkIssuer(c, in.Authority)
	}
	if err != nil {
		return nil, &exception{"CertificateValidationException", http.StatusBadRequest, err}
	}
	out, err := r.addCertificate(c, nil)
	if delete(out, "certificatePem"); errors.Is(err, document.ErrExists) { // scripts that are run again take the ARN from it
		err = &detailedError{err, fields{"resourceId": c.ID, "resourceArn": out["certificateArn"]}}
	}
	return out, err
}

// checkIssuer returns an error unless an authority in PEM form has signed a certificate. Nothing later depends on it.
func checkIssuer(c registry.Credential, authority string) error {
	issuer, err := registry.FromCertificate(authority, registry.Inactive)
	if err != nil {
		return err
	}
	both, err := x509.ParseCertificates(slices.Concat(c.Certificate, issuer.Certificate))
	if err == nil {
		err = both[0].CheckSignatureFrom(both[1])
	}
	if err != nil {
		return invalid("caCertificatePem has not signed the certificate: %v", err)
	}
	return nil
}

// certificate returns the certificate with an ID. A token is none.
func (r *call) certificate(id string) (*registry.Credential, error) {
	c, err := r.registry.Credentials.Get(r.ctx, id)
	if err == nil && c.Certificate == nil {
		return nil, r.registry.Credentials.ErrNotFound(id)
	}
	return c, err
}

func (r *call) certificateFields(c *registry.Credential) fields {
	return fields{
		"certificateArn": r.arn(kindCertificate, c.ID), "certificateId": c.ID, "status": statusName(c.Status), "certificateMode": "DEFAULT",
		"creationDate": date(c.Created),
	}
}

func describeCertificate(r *call) (any, error) {
	c, err := r.certificate(r.args[0])
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseCertificate(c.Certificate)
	if err != nil {
		return nil, err
	}
	out := r.certificateFields(c)
	out["certificatePem"], out["ownedBy"], out["lastModifiedDate"], out["generationId"] = c.PEM(), r.settings.Account, date(c.Modified), c.UID
	out["validity"] = fields{"notBefore": date(parsed.NotBefore), "notAfter": date(parsed.NotAfter)}
	return fields{"certificateDescription": out}, nil
}

func updateCertificate(r *call) (any, error) {
	status := parseStatus(r.query.Get("newStatus"))
	if status == registry.Pending || !slices.Contains(registry.Statuses, status) {
		return nil, invalid("newStatus must be ACTIVE, INACTIVE or REVOKED")
	}
	return nil, r.registry.SetStatus(r.ctx, r.args[0], status)
}

func deleteCertificate(r *call) (any, error) {
	return nil, r.registry.Credentials.Delete(r.ctx, r.args[0], func(c *registry.Credential) error {
		if c.Status == registry.Active {
			return errcode.Wrapf(errcode.Precondition, registry.ErrState, "certificate %s is active: deactivate it first", c.ID)
		}
		if len(c.Policies) > 0 && !r.flag("forceDelete") {
			return errcode.Wrapf(errcode.Precondition, registry.ErrInUse, "certificate %s has policies: detach them, or delete it with forceDelete", c.ID)
		}
		return nil
	})
}

func listCertificates(r *call) (any, error) {
	return page(r, "certificates", r.registry.Credentials.All, func(c *registry.Credential) (string, any) {
		return c.ID, only(c.Certificate != nil, r.certificateFields(c))
	})
}

// principal returns the ID of the certificate that a header names.
func (r *call) principal() (string, error) {
	id, err := nameIn(cmp.Or(r.Header.Get("X-Amzn-Principal"), r.Header.Get("X-Amzn-Iot-Principal")), kindCertificate)
	r.args = append(r.args, id)
	return id, err
}

func attachPrincipal(r *call, id string) (any, error) {
	return nil, r.registry.Attach(r.ctx, r.args[0], id, r.query.Get("thingPrincipalType") == exclusiveThing)
}

func detachPrincipal(r *call, id string) (any, error) {
	return nil, r.registry.Detach(r.ctx, r.args[0], id)
}

// onlyNames is the field of attachment for the first versions of the lists, which have names in place of objects.
const onlyNames = ""

// attachment returns what a list shows of an attachment: an object with the name in a field, if the request asks for the attachment's type.
func (r *call) attachment(c *registry.Credential, field, name string) any {
	if field == onlyNames {
		return name
	}
	kind := nonExclusiveThing
	if c.Exclusive {
		kind = exclusiveThing
	}
	return only(cmp.Or(r.query.Get("thingPrincipalType"), kind) == kind, fields{field: name, "thingPrincipalType": kind})
}

// listPrincipals returns an operation that lists the certificates of the request's thing.
func listPrincipals(list, field string) func(*call) (any, error) {
	return withThing(func(r *call, d *registry.Device) (any, error) {
		shown := make(map[string]any)
		for _, id := range d.Credentials {
			if c, err := r.certificate(id); err == nil {
				shown[id] = r.attachment(c, field, r.arn(kindCertificate, id))
			} else if registry.IgnoreAbsence(err) != nil {
				return nil, err
			}
		}
		return pageOfNames(r, list, d.Credentials, func(id string) any { return shown[id] })
	})
}

// listThingsOfPrincipal returns an operation that lists the things of the request's certificate.
func listThingsOfPrincipal(list, field string) func(*call) (any, error) {
	return compat.With((*call).principal, func(r *call, id string) (any, error) {
		c, err := r.certificate(id)
		if err != nil {
			return nil, err
		}
		return pageOfNames(r, list, c.Devices, func(name string) any { return r.attachment(c, field, name) })
	})
}
