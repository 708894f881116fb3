package resource

import (
	"maps"
	"net"
	"net/url"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// Keys in the Secret of a device.
const (
	KeyDevice      = "device"
	KeyDeviceToken = "token"
)

// FleetHost returns the name by which devices reach the fleet of a virtual host; empty if that has none.
func FleetHost(b *v1.MessageBroker, vhost string) string {
	if !hasFleets(b) {
		return ""
	}
	for _, f := range (&config.Config{Fleets: fleetsOf(b)}).AllFleets() {
		switch {
		case f.VirtualHost != vhost:
		case isAtService(b, f):
			return deviceHost(b)
		default:
			return f.HostNames[0]
		}
	}
	return ""
}

// DeviceSecret returns the Secret of a device with a token or a certificate, without its name. The broker is nil if it is external, and
// the Secret then has no address.
func DeviceSecret(b *v1.MessageBroker, d *v1.Device, token, certificate string, ca []byte) *corev1.Secret {
	s := &corev1.Secret{TypeMeta: typeMeta("v1", "Secret"), Type: "servicebinding.io/turnstone"}
	s.Namespace, s.Labels = d.Namespace, map[string]string{LabelName: appName, LabelManagedBy: ManagedBy}
	s.OwnerReferences = []metav1.OwnerReference{{APIVersion: v1.GroupVersion.String(), Kind: "Device", Name: d.Name, UID: d.UID, Controller: new(true)}}
	s.Data = map[string][]byte{
		"type": []byte("turnstone"), "provider": []byte("turnstone"), KeyDevice: []byte(d.NameInBroker()), "vhost": []byte(d.Spec.VHost),
		KeyDeviceToken: []byte(token), corev1.TLSCertKey: []byte(certificate), KeyCA: ca,
	}
	var host string
	if b != nil {
		s.Labels, host = Labels(b.Name), FleetHost(b, d.Spec.VHost)
	}
	if host != "" {
		port := strconv.Itoa(PortMQTTS)
		mqtt := url.URL{Scheme: "mqtts", Host: net.JoinHostPort(host, port)}
		if token != "" {
			mqtt.User = url.UserPassword(d.NameInBroker(), token)
		}
		s.Data["host"], s.Data["port"] = []byte(host), []byte(port)
		s.Data["mqtt_url"], s.Data["http_url"] = []byte(mqtt.String()), []byte("https://"+host)
	}
	maps.DeleteFunc(s.Data, func(_ string, value []byte) bool { return len(value) == 0 })
	return s
}
