package resource

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// Paths in the pod.
const (
	configDir      = "/etc/turnstone/config"
	tlsDir         = "/etc/turnstone/tls"
	adminDir       = "/etc/turnstone/admin"
	defaultUserDir = "/etc/turnstone/default-user"
	volumeDir      = "/var/lib/turnstone"
	// The volume's own directory may hold lost+found, and belongs to root.
	dataDir = volumeDir + "/data"
)

// ConfigFile is the key of the ConfigMap.
const ConfigFile = "turnstone.yaml"

// Config returns the broker's configuration with the result of LoginSources. It fails if the broker would refuse it.
func Config(b *v1.MessageBroker, sources ...config.LoginSource) (config.Config, error) {
	if err := cmp.Or(checkFleets(b), checkListeners(b), checkProtocols(b)); err != nil {
		return config.Config{}, err
	}
	c := config.Default()
	c.DataDir = dataDir
	c.Listeners = nil
	for _, p := range listenersOf(b) {
		c.Listeners = append(c.Listeners, fmt.Sprintf("%s://:%d", schemeOf(b, p.name), p.number))
	}
	c.TLS.CertFile, c.TLS.KeyFile = tlsDir+"/"+corev1.TLSCertKey, tlsDir+"/"+corev1.TLSPrivateKeyKey
	c.Log.Format = "json"
	c.Auth.Anonymous = "never"
	c.Auth.BootstrapUsers = []config.BootstrapUser{
		{Name: AdminUser, PasswordFile: adminDir + "/" + KeyPassword, Tags: []string{"administrator"}},
		{Name: DefaultUser, PasswordFile: defaultUserDir + "/" + KeyPassword},
	}
	if w := b.Spec.WebSocket; w != nil {
		c.WebSocket = config.WebSocket{Path: w.Path, Origins: w.Origins}
	}
	if t := b.Spec.TLS; t != nil {
		for _, l := range t.Listeners {
			cert, key := listenerKeys(l.Listener)
			c.TLS.Certificates = append(c.TLS.Certificates, config.ListenerCertificate{
				Listener: schemeOf(b, l.Listener), CertFile: tlsDir + "/" + cert, KeyFile: tlsDir + "/" + key,
			})
		}
	}
	askClients(&c, b.Spec.TLS)
	if err := configureServiceBus(&c, b); err != nil {
		return config.Config{}, err
	}
	c.Fleets, c.ActiveMQ = fleetsOf(b), activeMQOf(b)
	if MountsKey(b) {
		UseEncryption(&c)
	}
	unlimited := c.Limits.MemoryBytes
	c.Limits.MemoryBytes = 0 // the broker reads the memory limit of its container
	if err := choose(&c, b.Spec.Configuration); err != nil {
		return config.Config{}, err
	}
	c, err := addKeys(c, b.Spec.Configuration)
	if err != nil {
		return config.Config{}, fmt.Errorf("configuration.additional: %w", err)
	}
	c.Auth.Sources = sources
	checked := c
	checked.Limits.MemoryBytes = cmp.Or(c.Limits.MemoryBytes, unlimited)
	err = checked.Validate()
	if u := b.Spec.Configuration; err != nil && u != nil && u.PageLogin != nil {
		err = errors.New(pageLoginFields.Replace(err.Error()))
	}
	return c, err
}

// decided are the keys that other parts of the spec determine, or on which the operator relies.
var decided = []string{
	"dataDir", "listeners", "webSocket.", "auth.bootstrapUsers", "tls.certFile", "tls.keyFile", "tls.certificates", "tls.clientCAFile", "tls.crlFile", "tls.requireClientCert",
	"tls.adminWithoutCert", "cluster.", "auth.sources", "fleets", "activemq.",
}

// DecidesKey reports whether other parts of the spec determine a key of the broker's configuration, so that
// configuration.additional must not have it.
func DecidesKey(key string) bool {
	return slices.ContainsFunc(decided, func(d string) bool { return key == d || strings.HasSuffix(d, ".") && strings.HasPrefix(key, d) })
}

// addKeys overrides a configuration with the keys of configuration.additional, which have no fields.
func addKeys(c config.Config, u *v1.Configuration) (config.Config, error) {
	if u == nil || u.Additional == nil {
		return c, nil
	}
	alone, err := config.Config{}.Overlay(u.Additional.Raw)
	if err != nil {
		return c, err
	}
	live, restart := config.Changed(config.Config{}, alone)
	for _, key := range slices.Concat(live, restart) {
		if DecidesKey(key) {
			return c, fmt.Errorf("%s: must not be set here: other fields of the spec decide it", key)
		}
	}
	return c.Overlay(u.Additional.Raw)
}

// certificateNames are the broker's values for the names in a certificate.
var certificateNames = map[string]string{
	"CommonName": config.CertificateCommonName, "DNSName": config.CertificateDNSName, "Email": config.CertificateEmail, "URI": config.CertificateURI,
}

// askClients sets how clients' certificates are verified.
func askClients(c *config.Config, t *v1.TLS) {
	if t == nil || t.ClientAuthentication == nil {
		return
	}
	a := t.ClientAuthentication
	c.TLS.ClientCAFile = tlsDir + "/" + KeyClientCA
	if a.CRLSecretRef != nil {
		c.TLS.CRLFile = tlsDir + "/" + KeyClientCRL
	}
	must := a.Mode == v1.ClientsMustAuthenticate
	c.TLS.RequireClientCert, c.TLS.AdminWithoutCert = must, must
	c.Auth.CertificateName = certificateNames[a.UserFrom]
}

// choose overrides the defaults with the user's keys.
func choose(c *config.Config, u *v1.Configuration) error {
	if u == nil {
		return nil
	}
	c.Log.Level = cmp.Or(u.LogLevel, c.Log.Level)
	c.DrainSeconds = ptr.Deref(u.DrainSeconds, c.DrainSeconds)
	c.TLS.MinVersion = cmp.Or(u.MinTLSVersion, c.TLS.MinVersion)
	c.TLS.CipherSuites = u.CipherSuites
	if u.Anonymous {
		c.Auth.Anonymous = "always"
	}
	c.Auth.DefaultPasswords = u.DefaultPasswords
	c.Auth.ScramIterations = ptr.Deref(u.ScramIterations, c.Auth.ScramIterations)
	c.Storage.Durability = cmp.Or(u.Durability, c.Storage.Durability)
	if u.ProxyProtocol != nil {
		c.ProxyProtocol.TrustedNetworks = u.ProxyProtocol.TrustedNetworks
	}
	c.Storage.SyncIntervalMillis = ptr.Deref(u.SyncIntervalMillis, c.Storage.SyncIntervalMillis)
	if err := Overlay(&c.MQTT, u.MQTT); err != nil {
		return fmt.Errorf("configuration.mqtt: %w", err)
	}
	if err := Overlay(&c.AMQP, u.AMQP); err != nil {
		return fmt.Errorf("configuration.amqp: %w", err)
	}
	if err := Overlay(&c.Limits, u.Limits); err != nil {
		return fmt.Errorf("configuration.limits: %w", err)
	}
	if err := Overlay(&c.Audit, u.Audit); err != nil {
		return fmt.Errorf("configuration.audit: %w", err)
	}
	if err := Overlay(&c.Auth.Flapping, u.Flapping); err != nil {
		return fmt.Errorf("configuration.flapping: %w", err)
	}
	if u.Links != nil {
		c.Links.AllowedNetworks = u.Links.AllowedNetworks
	}
	var files loginFiles
	c.Auth.PageLogin, files = convertPageLogin(u)
	return files.checkNames()
}

// Overlay sets the fields of to that are set in from, by their JSON names. It leaves out the fields that to lacks.
func Overlay(to, from any) error {
	b, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, to)
}

// ConfigMap returns the ConfigMap with the broker's configuration.
func ConfigMap(b *v1.MessageBroker, c config.Config) (*corev1.ConfigMap, error) {
	text, err := c.Render()
	if err != nil {
		return nil, fmt.Errorf("render configuration: %w", err)
	}
	m := &corev1.ConfigMap{TypeMeta: typeMeta("v1", "ConfigMap"), ObjectMeta: meta(b, b.Name), Data: map[string]string{ConfigFile: string(text)}}
	if b.WantedReplicas() > 1 {
		m.Data[keyJoin] = "true"
	}
	return m, nil
}
