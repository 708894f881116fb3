package resource

import (
	"bytes"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// The golden files are also a promise: when the pod template of one changes, every broker restarts at the next upgrade. When the configuration of
// one has another key, brokers that keep a former image do not start with it.
func TestGolden(t *testing.T) {
	for name, b := range map[string]*v1.MessageBroker{"default": broker(), "chosen": chosen()} {
		t.Run(name, func(t *testing.T) {
			c := configOf(t, b)
			m := configMapOf(t, b, c)
			pair := certificate.Pair{Certificate: []byte("certificate"), Key: []byte("key")}
			set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
			compare(t, name+".yaml", m, ServiceAccount(b), NetworkPolicy(b, "turnstone-system"), PodDisruptionBudget(b),
				HeadlessService(b), ClientService(b, nil), set,
				Authority(b, pair, []byte("bundle")), Server(b, Shown{Pair: pair, CA: []byte("bundle")}),
				CredentialSecret(b, DefaultUserSecret(b.Name), DefaultUser, "p/w", []byte("bundle")))
		})
	}
}

func configOf(t *testing.T, b *v1.MessageBroker) config.Config {
	t.Helper()
	c, err := Config(b)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func configMapOf(t *testing.T, b *v1.MessageBroker, c config.Config) *corev1.ConfigMap {
	t.Helper()
	m, err := ConfigMap(b, c)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func statefulSetOf(t *testing.T, b *v1.MessageBroker, image string, c config.Config) *appsv1.StatefulSet {
	t.Helper()
	set, err := StatefulSet(b, Defaults{}, image, c)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func compare(t *testing.T, file string, objects ...any) {
	t.Helper()
	var got bytes.Buffer
	for _, o := range objects {
		text, err := yaml.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		got.WriteString("---\n")
		got.Write(text)
	}
	golden.Equal(t, filepath.Join("testdata", file), got.Bytes())
}

// Every limit that users can set is a key of the broker's configuration, and so reaches the broker.
func TestChosenKeysAreKeysOfTheBroker(t *testing.T) {
	for _, pair := range []struct{ ours, theirs any }{{v1.Limits{}, config.Limits{}}, {v1.AMQPConfiguration{}, config.AMQP{}}, {v1.MQTTConfiguration{}, config.MQTT{}}, {v1.Rates{}, config.Rates{}}, {v1.Rate{}, object.Rate{}}} {
		keys := map[string]bool{}
		for f := range reflect.TypeOf(pair.theirs).Fields() {
			keys[jsonName(f)] = true
		}
		for f := range reflect.TypeOf(pair.ours).Fields() {
			if !keys[jsonName(f)] {
				t.Errorf("%T has no key %q", pair.theirs, jsonName(f))
			}
		}
	}
}

func TestConfigThatTheBrokerRefuses(t *testing.T) {
	b := chosen()
	b.Spec.Configuration.Limits.MessageBytes = new(int64(1 << 40))
	if _, err := Config(b); err == nil || !strings.Contains(err.Error(), "limits.messageBytes") {
		t.Errorf("error %v", err)
	}
}

func TestListenersFitTheRestOfTheSpec(t *testing.T) {
	for want, change := range map[string]func(*v1.MessageBrokerSpec){
		"": func(s *v1.MessageBrokerSpec) {
			s.Service = v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: []string{"mqtts", "https"}}
		},
		"ws needs spec.webSocket":          func(s *v1.MessageBrokerSpec) { s.Listeners = []string{"ws"} },
		"amqp is not among spec.listeners": func(s *v1.MessageBrokerSpec) { s.Service.Ports = []string{"amqp"} },
		"name the ports for clients outside": func(s *v1.MessageBrokerSpec) {
			s.Listeners, s.Service.Type = []string{"mqtt"}, corev1.ServiceTypeLoadBalancer
		},
		"to which webSocket.ingress": func(s *v1.MessageBrokerSpec) {
			s.WebSocket = &v1.WebSocket{Ingress: &v1.Ingress{Host: "a"}}
		},
	} {
		b := broker()
		b.Spec.Listeners = []string{"mqtts"}
		change(&b.Spec)
		if _, err := Config(b); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}

// A key that takes effect live must not restart the pod; another must.
func TestPodRestartsOnlyForKeysThatNeedIt(t *testing.T) {
	template := func(change func(*v1.Configuration)) corev1.PodTemplateSpec {
		b := chosen()
		change(b.Spec.Configuration)
		c := configOf(t, b)
		return statefulSetOf(t, b, "image", c).Spec.Template
	}
	before := template(func(*v1.Configuration) {})
	live := template(func(c *v1.Configuration) {
		c.LogLevel, c.Limits.Connections, c.Limits.MemoryBytes, c.DrainSeconds = "warn", new(int64(7)), new(int64(1<<30)), new(600)
	})
	restart := template(func(c *v1.Configuration) { c.MQTT = &v1.MQTTConfiguration{Exchange: "other"} })
	if !reflect.DeepEqual(before, live) || reflect.DeepEqual(before, restart) {
		t.Error("the template must change with mqtt.exchange, and not with logLevel, limits and drainSeconds")
	}
}

func TestNoLiveKeyChangesThePod(t *testing.T) {
	c := configOf(t, broker())
	other := c
	alter(reflect.ValueOf(&other).Elem())
	other = config.Merge(c, other)
	if live, restart := config.Changed(c, other); len(live) < 30 || len(restart) > 0 {
		t.Fatalf("%d live keys differ, and %v", len(live), restart)
	}
	before := statefulSetOf(t, broker(), "image", c)
	after := statefulSetOf(t, broker(), "image", other)
	if !reflect.DeepEqual(before.Spec.Template, after.Spec.Template) {
		t.Errorf("the pod restarts for a live key:\n%+v\n%+v", before.Spec.Template, after.Spec.Template)
	}
}

// alter changes every number, text and switch in a struct.
func alter(v reflect.Value) {
	for i := range v.NumField() {
		switch f := v.Field(i); f.Kind() {
		case reflect.Struct:
			alter(f)
		case reflect.Int, reflect.Int64:
			f.SetInt(f.Int() + 1)
		case reflect.Float64:
			f.SetFloat(f.Float() + 1)
		case reflect.String:
			f.SetString(f.String() + "x")
		case reflect.Bool:
			f.SetBool(!f.Bool())
		}
	}
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// broker is one that chose nothing, with the defaults of the CRD.
func broker() *v1.MessageBroker {
	b := &v1.MessageBroker{}
	b.Namespace, b.Name = "default", "broker"
	b.Spec.Replicas = new(int32(1))
	b.Spec.Storage = v1.Storage{Size: apiresource.MustParse("10Gi"), DeletionPolicy: v1.DeletionRetain}
	b.Spec.Service.Type = corev1.ServiceTypeClusterIP
	return b
}

// chosen is one that chose everything.
func chosen() *v1.MessageBroker {
	b := broker()
	b.Spec.Image, b.Spec.ImagePullPolicy = "registry.example/other:2", corev1.PullAlways
	b.Spec.ImagePullSecrets = []v1.LocalReference{{Name: "registry"}}
	b.Spec.Resources = &v1.Resources{
		Requests: corev1.ResourceList{corev1.ResourceCPU: apiresource.MustParse("2")},
		Limits:   corev1.ResourceList{corev1.ResourceMemory: apiresource.MustParse("4Gi")},
	}
	b.Spec.Storage = v1.Storage{Size: apiresource.MustParse("20Gi"), StorageClassName: new("fast"), DeletionPolicy: v1.DeletionDelete}
	b.Spec.Service = v1.Service{Type: corev1.ServiceTypeLoadBalancer, Annotations: map[string]string{"load-balancer": "internal"}}
	b.Spec.NodeSelector = map[string]string{"disk": "nvme"}
	b.Spec.Tolerations = []corev1.Toleration{{Key: "messaging", Operator: corev1.TolerationOpExists}}
	b.Spec.PriorityClassName = "high"
	b.Spec.Configuration = &v1.Configuration{
		LogLevel: "debug", DrainSeconds: new(20), MinTLSVersion: "1.3", Anonymous: true, ScramIterations: new(5000),
		MQTT: &v1.MQTTConfiguration{Exchange: "mqtt", MaxKeepAliveSeconds: new(600), SharedSubscriptions: "sticky", ServerReference: "other.example:1883"},
		AMQP: &v1.AMQPConfiguration{HeartbeatSeconds: new(30)},
		Limits: &v1.Limits{
			Connections: new(int64(1000)),
			Rates: &v1.Rates{
				Client: &v1.Rate{MessagesPerSecond: new(int64(50))}, User: &v1.Rate{ConnectsPerSecond: new(int64(10))}, OnExcess: "drop",
			},
		},
	}
	return b
}

// asked is one whose every way in and every certificate was chosen, which the golden files of before do not show.
func asked() *v1.MessageBroker {
	b := broker()
	b.Spec.Service = v1.Service{
		Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new("example.com/internal"), LoadBalancerSourceRanges: []string{"10.0.0.0/8"},
		ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal, NodePorts: &v1.NodePorts{MQTT: 31883, WSS: 30084},
		IPFamilies: []corev1.IPFamily{corev1.IPv6Protocol, corev1.IPv4Protocol}, IPFamilyPolicy: new(corev1.IPFamilyPolicyPreferDualStack),
	}
	b.Spec.WebSocket = &v1.WebSocket{
		Path: "/mqtt", Origins: []string{"*.example.com"},
		Ingress: &v1.Ingress{ClassName: new("nginx"), Host: "mqtt.example.com", TLSSecretRef: &v1.LocalReference{Name: "web"}, Annotations: map[string]string{"timeout": "1h"}},
		Gateway: &v1.Gateway{ParentRefs: []v1.GatewayReference{{Name: "public", Namespace: "gateways", SectionName: "https"}}, Hostnames: []string{"mqtt.example.com"}},
	}
	b.Spec.TLS = &v1.TLS{
		IssuerRef: &v1.IssuerReference{Name: "public", Kind: "ClusterIssuer", Group: "cert-manager.io"}, DNSNames: []string{"mqtt.example.com"},
		ClientAuthentication: &v1.ClientAuthentication{
			Mode: v1.ClientsMustAuthenticate, CASecretRef: v1.CAReference{Name: "devices", Key: "ca.crt"},
			CRLSecretRef: &v1.CRLReference{Name: "devices", Key: "ca.crl"}, UserFrom: "DNSName",
		},
	}
	b.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: "kubernetes.io/hostname"}}}}
	b.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{MaxSkew: 1, TopologyKey: "topology.kubernetes.io/zone", WhenUnsatisfiable: corev1.DoNotSchedule}}
	b.Spec.PodTemplate = &apiextensionsv1.JSON{Raw: []byte(`{"metadata":{"labels":{"team":"plant"}},"spec":{
		"containers":[{"name":"broker","env":[{"name":"GOMEMLIMIT","value":"1GiB"}],"volumeMounts":[{"name":"extra","mountPath":"/extra"}]},
			{"name":"exporter","image":"registry.example/exporter:1","ports":[{"containerPort":9000}]}],
		"volumes":[{"name":"extra","emptyDir":{}}],"runtimeClassName":"gvisor","terminationGracePeriodSeconds":60}}`)}
	return b
}

// A team's own rules hold: no other peer reaches the ports, and the operator always reaches the admin API.
func TestNetworkPolicyAdmitsThosePeers(t *testing.T) {
	b := broker()
	team := func(name string) []networkingv1.NetworkPolicyPeer {
		return []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"team": name}}}}
	}
	b.Spec.NetworkPolicy = &v1.NetworkPolicy{From: team("plant"), AdminFrom: team("monitoring")}
	clients, admin := NetworkPolicy(b, "operators").Spec.Ingress[0], NetworkPolicy(b, "operators").Spec.Ingress[1]
	if !reflect.DeepEqual(clients.From, team("plant")) || len(clients.Ports) != 4 {
		t.Errorf("clients: %+v", clients)
	}
	if len(admin.From) != 2 || admin.From[1].NamespaceSelector.MatchLabels["kubernetes.io/metadata.name"] != "operators" || len(admin.Ports) != 1 || admin.Ports[0].Port.IntVal != PortAdmin {
		t.Errorf("admin API: %+v", admin)
	}
	b.Spec.NetworkPolicy = &v1.NetworkPolicy{}
	if rules := NetworkPolicy(b, "").Spec.Ingress; len(rules) != 1 || len(rules[0].Ports) != 4 || len(rules[0].From) != 0 {
		t.Errorf("without peers: %+v", rules)
	}
}

// A Service that leaves the cluster leads to the ports with TLS, unless more is asked for.
func TestExposedPorts(t *testing.T) {
	for name, c := range map[string]struct {
		service   v1.Service
		everyPort bool
		want      string
	}{
		"inside":                       {v1.Service{Type: corev1.ServiceTypeClusterIP}, false, ""},
		"node ports":                   {v1.Service{Type: corev1.ServiceTypeNodePort}, false, "mqtts amqps"},
		"a new load balancer":          {v1.Service{Type: corev1.ServiceTypeLoadBalancer}, false, "mqtts amqps"},
		"one with a fixed port":        {v1.Service{Type: corev1.ServiceTypeLoadBalancer, NodePorts: &v1.NodePorts{MQTT: 31883}}, false, "mqtt mqtts amqps"},
		"one of a former version":      {v1.Service{Type: corev1.ServiceTypeLoadBalancer}, true, "mqtts amqps"},
		"one that keeps its address":   {v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: strings.Fields("mqtt mqtts amqp amqps https")}, true, ""},
		"one whose owner has chosen":   {v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: []string{"mqtts"}}, true, "mqtts"},
		"node ports, chosen by a list": {v1.Service{Type: corev1.ServiceTypeNodePort, Ports: []string{"amqps"}}, false, "amqps"},
	} {
		b := broker()
		b.Spec.Service = c.service
		if got := strings.Join(Exposed(b, c.everyPort), " "); got != c.want {
			t.Errorf("%s: %q, not %q", name, got, c.want)
		}
	}
}

func TestGoldenOfWaysIn(t *testing.T) {
	b := asked()
	c := configOf(t, b)
	m := configMapOf(t, b, c)
	set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
	shown := Shown{
		Pair: certificate.Pair{Certificate: []byte("certificate"), Key: []byte("key")}, Source: CertificateSource(b), Former: []byte("former"),
		ClientCA: []byte("client authority"), ClientCRL: []byte("revoked"),
	}
	compare(t, "asked.yaml", m, NetworkPolicy(b, "turnstone-system"), HeadlessService(b), ClientService(b, nil), set, Server(b, shown),
		Certificate(b, Reach{}, *b.Spec.TLS.IssuerRef).Object, Ingress(b, *b.Spec.WebSocket.Ingress), HTTPRoute(b, *b.Spec.WebSocket.Gateway).Object, Endpoints(b))
	if back := ReadShown(Server(b, shown)); !reflect.DeepEqual(back, shown) {
		t.Errorf("read back %+v", back)
	}
}
