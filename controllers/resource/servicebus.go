package resource

import (
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The SDKs of Azure Service Bus expect AMQP's own ports. So spec.serviceBus gives the listeners amqp and amqps the schemes sb and sbs, which
// serve their former clients too, and their ports keep their names. The SDKs' port for administration and WebSocket exists only in the
// Services, and leads to amqps.

// PortServiceBus is the port of HTTPS in the Services of a broker with spec.serviceBus.
const PortServiceBus = portHTTPS

// The keys of a user's binding for clients of Service Bus.
const (
	KeyAccessKey        = "sharedAccessKey"
	KeyConnectionString = "connectionString"
)

// KeyEncryption is the key of the Secret that Encryption returns.
const KeyEncryption = "encryption.key"

const (
	encryptionVolume = "encryption"
	encryptionDir    = "/etc/turnstone/encryption"
	encryptionFile   = encryptionDir + "/" + KeyEncryption
	serviceBusPort   = config.ServiceBusScheme // the name of PortServiceBus
)

// StoresKeys reports whether a broker has clients with shared access keys, and so needs the Secret that Encryption returns.
func StoresKeys(b *v1.MessageBroker) bool { return b.Spec.ServiceBus != nil || hasFleets(b) }

// MountsKey reports whether the spec of a broker asks for the Secret that Encryption returns.
func MountsKey(b *v1.MessageBroker) bool {
	return StoresKeys(b) || b.Spec.Credentials != nil && b.Spec.Credentials.EncryptionKey != nil
}

// EncryptionSecret returns the name of the Secret that Encryption returns.
func EncryptionSecret(broker string) string { return broker + "-encryption" }

// Encryption returns the Secret with the key under which all pods of a broker seal shared access keys and the secrets of links and rules.
func Encryption(b *v1.MessageBroker, key []byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta: typeMeta("v1", "Secret"), ObjectMeta: meta(b, EncryptionSecret(b.Name)), Type: corev1.SecretTypeOpaque,
		Data: map[string][]byte{KeyEncryption: key},
	}
}

// UseEncryption has a configuration, and the pods that run with it, use the Secret that Encryption returns.
func UseEncryption(c *config.Config) { c.Auth.EncryptionKeyFile = encryptionFile }

// schemeOf returns the scheme that a listener of the spec has in the broker's configuration.
func schemeOf(b *v1.MessageBroker, listener string) string {
	if b.Spec.ServiceBus != nil {
		switch listener {
		case "amqp":
			return config.ServiceBusScheme
		case "amqps":
			return config.SecureServiceBusScheme
		}
	}
	return listener
}

// configureServiceBus applies spec.serviceBus to a configuration.
func configureServiceBus(c *config.Config, b *v1.MessageBroker) error {
	switch {
	case b.Spec.ServiceBus == nil:
		return nil
	case !hasPort(b, PortAMQP) && !hasPort(b, PortAMQPS):
		return errors.New("serviceBus: needs amqp or amqps among spec.listeners")
	}
	c.ServiceBus.VirtualHost = b.Spec.ServiceBus.VHost
	return nil
}

func mountEncryption(p *corev1.PodSpec, b *v1.MessageBroker) {
	p.Volumes = append(p.Volumes, secretVolume(encryptionVolume, EncryptionSecret(b.Name), KeyEncryption))
	c := &p.Containers[0]
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: encryptionVolume, MountPath: encryptionDir, ReadOnly: true})
}

// MountsEncryption reports whether a pod of a broker has the Secret that Encryption returns.
func MountsEncryption(b *v1.MessageBroker, p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Secret != nil && v.Secret.SecretName == EncryptionSecret(b.Name)
	})
}

// addServiceBusPort adds PortServiceBus to a Service for clients that has the port of amqps.
func addServiceBusPort(s *corev1.Service, b *v1.MessageBroker) {
	i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == PortAMQPS })
	if b.Spec.ServiceBus == nil || i < 0 {
		return
	}
	s.Spec.Ports = append(s.Spec.Ports, servicePort(serviceBusPort, PortServiceBus, s.Spec.Ports[i].TargetPort))
}

// serviceBusAddress returns the address in a broker's connection strings, and whether its clients go without TLS.
func serviceBusAddress(b *v1.MessageBroker, host string) (address string, plain bool) {
	if hasPort(b, PortAMQPS) {
		return host, false
	}
	return fmt.Sprintf("%s:%d", host, PortAMQP), true
}

// ServiceBusEndpoint returns the endpoint in a broker's connection strings.
func ServiceBusEndpoint(b *v1.MessageBroker) string {
	address, _ := serviceBusAddress(b, Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name}))
	return config.ServiceBusScheme + "://" + address
}

// ConnectionString returns the text with which a client of Service Bus connects to a broker as a user.
func ConnectionString(b *v1.MessageBroker, host, user, key string) string {
	address, plain := serviceBusAddress(b, host)
	return object.ConnectionString(address, user, key, plain)
}
