package resource

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// Devices expect the ports 8883, 8443 and 443, of which mqtts has the first and Service Bus the last. So the fleets have a Service of
// their own, whose three ports lead to one iots listener, and the clients of the other Services notice nothing.

// PortDevices is the port of the iots listener in the container.
const PortDevices = 8443

// portPlainDevices is the port of the iot listener in the container.
const portPlainDevices = 8080

const (
	portHTTP  = 80
	portHTTPS = 443
)

var plainDevicePort = port{name: config.FleetScheme, number: portPlainDevices}

var devicePort = port{name: config.SecureFleetScheme, number: PortDevices}

// DeviceServiceName returns the name of the Service that DeviceService returns.
func DeviceServiceName(broker string) string { return broker + "-devices" }

func hasFleets(b *v1.MessageBroker) bool { return len(b.Spec.Fleets) > 0 }

func deviceHost(b *v1.MessageBroker) string {
	return Host(types.NamespacedName{Namespace: b.Namespace, Name: DeviceServiceName(b.Name)})
}

// listenersOf returns the ports of a broker's container: those of portsOf, and the port of its fleets.
func listenersOf(b *v1.MessageBroker) []port {
	if !hasFleets(b) {
		return portsOf(b)
	}
	if hasPlainDevices(b) {
		return append(portsOf(b), devicePort, plainDevicePort)
	}
	return append(portsOf(b), devicePort)
}

func hasPlainDevices(b *v1.MessageBroker) bool {
	return b.Spec.DeviceService != nil && b.Spec.DeviceService.WithoutTLS
}

// ServesEMQX reports whether the admin port of a broker has the API of EMQX, which applications call.
func ServesEMQX(b *v1.MessageBroker) bool {
	return slices.ContainsFunc(b.Spec.Fleets, func(f v1.Fleet) bool { return f.Dialect == config.DialectEMQX })
}

// FleetStatus returns the fleets of a broker with their addresses: the endpoint, or else the first host name, or else the Service's name.
func FleetStatus(b *v1.MessageBroker) (all []v1.FleetStatus) {
	for _, f := range (&config.Config{Fleets: fleetsOf(b)}).AllFleets() {
		address := deviceURL(cmp.Or(slices.Concat([]string{f.Endpoint}, f.HostNames, []string{deviceHost(b)})...))
		if _, _, err := net.SplitHostPort(f.Endpoint); err == nil {
			address = devicePort.name + "://" + f.Endpoint
		}
		all = append(all, v1.FleetStatus{VHost: f.VirtualHost, Address: address})
	}
	return all
}

// fleetsOf returns the fleets for the broker's configuration. The name of their Service always leads to one: to the fleet without host
// names, or else to the first.
func fleetsOf(b *v1.MessageBroker) (all []config.Fleet) {
	for _, f := range b.Spec.Fleets {
		all = append(all, config.Fleet{
			VirtualHost: f.VHost, Dialect: f.Dialect, HostNames: slices.Clone(f.HostNames), Endpoint: f.Endpoint, Region: f.Region, Account: f.Account,
			Organization: f.Organization,
		})
	}
	if len(all) > 0 && !slices.ContainsFunc(all, func(f config.Fleet) bool { return isAtService(b, f) }) {
		all[0].HostNames = append(all[0].HostNames, deviceHost(b))
	}
	return all
}

func isAtService(b *v1.MessageBroker, f config.Fleet) bool {
	return len(f.HostNames) == 0 || slices.Contains(f.HostNames, deviceHost(b))
}

// checkFleets returns an error if other parts of the spec need fleets, and it has none.
func checkFleets(b *v1.MessageBroker) error {
	switch t := b.Spec.TLS; {
	case hasFleets(b):
	case b.Spec.DeviceService != nil:
		return errors.New("deviceService: needs spec.fleets")
	case t != nil && slices.ContainsFunc(t.Listeners, func(l v1.ListenerCertificate) bool { return l.Listener == devicePort.name }):
		return errors.New("tls.listeners: iots needs spec.fleets")
	case slices.ContainsFunc(b.Spec.Routes, isDeviceRoute):
		return errors.New("routes: iots needs spec.fleets")
	}
	return nil
}

func isDeviceRoute(r v1.ListenerRoute) bool { return r.Listener == devicePort.name }

// fleetNames returns the names that the spec gives to devices, which the certificate must have.
func fleetNames(b *v1.MessageBroker) (names []string) {
	for _, f := range b.Spec.Fleets {
		host, _, err := net.SplitHostPort(f.Endpoint)
		if err != nil {
			host = f.Endpoint
		}
		names = append(append(names, f.HostNames...), host)
	}
	// A name that no certificate can have must not keep the others from being renewed.
	return slices.DeleteFunc(names, func(n string) bool { return net.ParseIP(n) == nil && len(validation.IsDNS1123Subdomain(n)) > 0 })
}

// DeviceService returns the Service of a broker's fleets. Its ports are opaque to proxies: each serves MQTT and HTTP, and the broker must
// see the devices' certificates.
func DeviceService(b *v1.MessageBroker) *corev1.Service {
	s := service(b, DeviceServiceName(b.Name))
	s.Spec.Type, s.Spec.Ports = corev1.ServiceTypeClusterIP, nil
	for _, number := range [...]int32{PortMQTTS, PortDevices, portHTTPS} {
		p := servicePort(fmt.Sprintf("%s-%d", devicePort.name, number), number, intstr.FromString(devicePort.name))
		if number == PortDevices && slices.ContainsFunc(b.Spec.Routes, isDeviceRoute) {
			p.AppProtocol = nil // as in ClientService
		}
		s.Spec.Ports = append(s.Spec.Ports, p)
	}
	if hasPlainDevices(b) {
		for _, number := range [...]int32{PortMQTT, portHTTP} {
			s.Spec.Ports = append(s.Spec.Ports, servicePort(fmt.Sprintf("%s-%d", plainDevicePort.name, number), number, intstr.FromString(plainDevicePort.name)))
		}
	}
	if c := b.Spec.DeviceService; c != nil {
		describeService(s, c.Labels, c.TrafficDistribution)
		s.Annotations, s.Spec.Type, s.Spec.LoadBalancerSourceRanges = maps.Clone(c.Annotations), cmp.Or(c.Type, s.Spec.Type), c.LoadBalancerSourceRanges
		if s.Spec.Type != corev1.ServiceTypeClusterIP { // which has no external traffic
			s.Spec.ExternalTrafficPolicy = c.ExternalTrafficPolicy
		}
	}
	return s
}

// ExternalOfDevices is External for the load balancer of DeviceService.
func ExternalOfDevices(addresses []corev1.LoadBalancerIngress) (urls []string) {
	for _, a := range addresses {
		urls = append(urls, deviceURL(cmp.Or(a.Hostname, a.IP)))
	}
	return urls
}

// DeviceEndpoint returns the URL of a broker's fleets inside the cluster.
func DeviceEndpoint(b *v1.MessageBroker) string { return deviceURL(deviceHost(b)) }

func deviceURL(host string) string {
	return devicePort.name + "://" + net.JoinHostPort(host, strconv.Itoa(PortMQTTS))
}

// ServesDevices reports whether a pod has the listener of the fleets.
func ServesDevices(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		return c.Name == container && slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.Name == devicePort.name })
	})
}

// AWSVariables returns the environment with which the SDKs and the command line of AWS reach a broker as a user; nil if no fleet has
// their dialect. Among several such fleets it prefers the fleet at the Service's name, and then the first.
func AWSVariables(b *v1.MessageBroker, vhost, user, key string) map[string][]byte {
	fleets := (&config.Config{Fleets: fleetsOf(b)}).AllFleets()
	fleets = slices.DeleteFunc(fleets, func(f config.Fleet) bool { return f.Dialect != config.DialectAWSIoT })
	if len(fleets) == 0 {
		return nil
	}
	if i := slices.IndexFunc(fleets, func(f config.Fleet) bool { return f.VirtualHost == vhost }); i >= 0 {
		fleets = fleets[i : i+1]
	}
	f, host := fleets[0], deviceHost(b)
	if i := slices.IndexFunc(fleets, func(f config.Fleet) bool { return isAtService(b, f) }); i >= 0 {
		f = fleets[i]
	} else {
		host = f.HostNames[0]
	}
	return map[string][]byte{
		"AWS_ACCESS_KEY_ID": []byte(user), "AWS_SECRET_ACCESS_KEY": []byte(key), "AWS_ENDPOINT_URL": []byte("https://" + host),
		"AWS_REGION": []byte(f.Region), "AWS_DEFAULT_REGION": []byte(f.Region), // the SDK for Python reads only the second
	}
}
