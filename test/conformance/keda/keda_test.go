package keda

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const (
	root  = "../../.."
	queue = "orders"
)

// A manifest has the fields that the test reads from the samples of other kinds than ours.
type manifest struct {
	Metadata   struct{ Name string }
	StringData map[string]string
	Spec       struct {
		SecretTargetRef []struct{ Parameter, Name, Key string }
		Triggers        []trigger
	}
}

type trigger struct {
	Type, Name        string
	AuthenticationRef struct{ Name string }
	Metadata          map[string]string
}

// read decodes the object of a kind in a sample.
func read[T any](t *testing.T, file, kind string, options ...yaml.JSONOpt) (o T) {
	t.Helper()
	for text := range strings.SplitSeq(string(process.Must(os.ReadFile(filepath.Join(root, "config/samples/keda", file)))), "\n---\n") {
		if strings.Contains(text, "\nkind: "+kind+"\n") {
			process.Check(t, yaml.Unmarshal([]byte(text), &o, options...))
			return o
		}
	}
	t.Fatalf("%s has no %s", file, kind)
	return o
}

// A plant is a cluster with the objects of access.yaml and a queue.
type plant struct {
	*process.Cluster
	t    *testing.T
	auth map[string]map[string]string // the parameters of TriggerAuthentications
}

func newPlant(t *testing.T) *plant {
	b := &v1.MessageBroker{}
	b.Namespace, b.Name = "default", "broker"
	ca := process.Must(certificate.NewAuthority(b.Name, time.Now()))
	pair := process.Must(ca.Issue([]string{"broker.default.svc"}, time.Now()))
	cert, key := filepath.Join(t.TempDir(), "tls.crt"), filepath.Join(t.TempDir(), "tls.key")
	process.Check(t, os.WriteFile(cert, pair.Certificate, 0o600))
	process.Check(t, os.WriteFile(key, pair.Key, 0o600))
	p := &plant{Cluster: process.StartCluster(t, []string{"amqp", "amqps", "https"}, "--tls-cert", cert, "--tls-key", key, "--user", "admin:secret"), t: t}

	const password = "password-of-keda"
	user := read[v1.User](t, "access.yaml", "User", yaml.DisallowUnknownFields)
	permission := read[v1.Permission](t, "access.yaml", "Permission", yaml.DisallowUnknownFields)
	login, rights := convert[object.UserSpec](user.Spec), convert[object.PermissionSpec](permission.Spec)
	login.Password = password
	for _, o := range []object.Object{
		process.Must(object.New(object.KindUser, "", user.Name, login)),
		process.Must(object.New(object.KindPermission, "/", permission.Spec.UserRef.Name, rights)),
		process.Must(object.New(object.KindQueue, "/", queue, object.QueueSpec{Durable: true})),
	} {
		if r := process.Must(p.admin(p.Nodes[0]).Apply(t.Context(), client.ApplyRequest{Changes: []object.Change{{Object: o}}})).Results[0]; r.Outcome != object.Created {
			t.Fatalf("%s: %s", o.Kind, r.Message)
		}
	}

	own := read[manifest](t, "access.yaml", "Secret")
	generated := resource.CredentialSecret(b, v1.DefaultSecretName(user.Name), user.Name, password, ca.Certificate)
	secrets := map[string]map[string]string{own.Metadata.Name: own.StringData, generated.Name: {}}
	for key, value := range generated.Data {
		secrets[generated.Name][key] = string(value)
	}
	auth := read[manifest](t, "access.yaml", "TriggerAuthentication")
	p.auth = map[string]map[string]string{auth.Metadata.Name: {}}
	for _, ref := range auth.Spec.SecretTargetRef {
		p.auth[auth.Metadata.Name][ref.Parameter] = secrets[ref.Name][ref.Key]
	}
	return p
}

// convert returns the fields of a spec that the broker has under the same names.
func convert[T any](spec any) (out T) {
	if err := json.Unmarshal(process.Must(json.Marshal(spec)), &out); err != nil {
		panic(err)
	}
	return out
}

func (p *plant) admin(n *loopback.Node) *client.Client {
	c := process.Must(client.New(client.Options{URL: "http://" + n.Address("http"), User: "admin", Password: "secret"}))
	p.t.Cleanup(c.Close)
	return c
}

func (p *plant) channel(n *loopback.Node) *amqp.Channel {
	conn := process.Must(amqp.Dial("amqp://admin:secret@" + n.Address("amqp")))
	p.t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the test is over
	ch := process.Must(conn.Channel())
	process.Check(p.t, ch.Confirm(false))
	return ch
}

func (p *plant) publish(ch *amqp.Channel, messages int) {
	for range messages {
		if !process.Must(ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent})).Wait() {
			p.t.Fatal("a message was refused")
		}
	}
}

// expect waits until the trigger of a mode in a sample reads a figure through every node that runs.
func (p *plant) expect(file, mode string, want, tolerance float64) {
	p.t.Helper()
	scalers := map[string]scaler{}
	for _, tr := range read[manifest](p.t, file, "ScaledObject").Spec.Triggers {
		for _, n := range p.Nodes {
			if tr.Type == "rabbitmq" && tr.Metadata["mode"] == mode && n.Live() {
				scalers[n.Name] = newScaler(p.t, tr.Metadata, p.auth[tr.AuthenticationRef.Name], n)
			}
		}
	}
	if len(scalers) == 0 {
		p.t.Fatalf("%s has no trigger for %s", file, mode)
	}
	poll.Within(2*process.WaitTimeout).Every(100*time.Millisecond).Succeeds(p.t, func() error {
		for node, figure := range scalers {
			if got, err := figure(); err != nil || math.Abs(got-want) > tolerance {
				return fmt.Errorf("%s of %s is %v through %s (error %v), want %v", mode, file, got, node, err, want)
			}
		}
		return nil
	})
}

func TestQueueLength(t *testing.T) {
	p := newPlant(t)
	for _, n := range p.Nodes {
		p.publish(p.channel(n), 10)
	}
	leader := process.Must(p.QueueLeader(t.Context(), queue))
	consumer := p.channel(p.Nodes[(leader+1)%len(p.Nodes)])
	process.Check(t, consumer.Qos(4, 0, false))
	process.Must(consumer.Consume(queue, "", false, false, false, false, nil))
	p.expect("amqp.yaml", "QueueLength", 26, 0)
	p.expect("http.yaml", "QueueLength", 30, 0)

	p.Nodes[leader].Kill()
	p.expect("amqp.yaml", "QueueLength", 26, 0)
	p.expect("http.yaml", "QueueLength", 30, 0)
	process.Check(t, p.Nodes[leader].Start())
	process.Check(t, p.AwaitSettled(t.Context()))
	p.expect("amqp.yaml", "QueueLength", 26, 0)
	p.expect("http.yaml", "QueueLength", 30, 0)
}

func TestMessageRate(t *testing.T) {
	const perNode = 20 // messages per second
	p := newPlant(t)
	ctx, cancel := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer cancel()
	for _, n := range p.Nodes {
		ch := p.channel(n)
		publishers.Go(func() { keepRate(ctx, t, ch, perNode) }) // ends with ctx
	}
	p.expect("http.yaml", "MessageRate", float64(perNode*len(p.Nodes)), perNode/2) // not so if a node's messages are missing or count twice
	cancel()
	p.expect("http.yaml", "MessageRate", 0, 0)
}

// keepRate publishes until ctx ends, and catches up after a delay.
func keepRate(ctx context.Context, t *testing.T, ch *amqp.Channel, perSecond int) {
	interval := time.Second / time.Duration(perSecond)
	for next := time.Now(); ; next = next.Add(interval) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(next)):
		}
		if err := ch.Publish("", queue, false, false, amqp.Publishing{}); err != nil {
			t.Error(err)
			return
		}
	}
}

// TestPrometheus has promtool evaluate the queries over three scrapes of all nodes, which it takes to be a minute apart.
func TestPrometheus(t *testing.T) {
	p := newPlant(t)
	values := map[string]string{}
	for round := range 3 {
		for _, n := range p.Nodes {
			p.publish(p.channel(n), 20)
		}
		if _, ok, err := p.channel(p.Nodes[round]).Get(queue, false); !ok {
			t.Fatalf("no message: %v", err)
		}
		p.expect("amqp.yaml", "QueueLength", float64(59*(round+1)), 0)
		for _, n := range p.Nodes {
			for line := range strings.Lines(string(process.Must(p.admin(n).Metrics(t.Context(), true)))) {
				if series, value, ok := strings.Cut(strings.TrimSpace(line), "} "); ok && !strings.HasPrefix(line, "#") {
					values[fmt.Sprintf(`%s,namespace="default",broker="broker",pod=%q}`, series, n.Name)] += " " + value
				}
			}
		}
	}
	type fields = map[string]any
	var input, queries []fields
	for series, list := range values {
		input = append(input, fields{"series": series, "values": list})
	}
	want := map[string]float64{"depth": 180, "rate": 1}
	for _, tr := range read[manifest](t, "prometheus.yaml", "ScaledObject").Spec.Triggers { // KEDA takes exactly one sample
		queries = append(queries, fields{"expr": tr.Metadata["query"], "eval_time": "2m", "exp_samples": []fields{{"labels": "{}", "value": want[tr.Name]}}})
	}
	if len(queries) != len(want) {
		t.Fatalf("the sample has %d triggers, want %d", len(queries), len(want))
	}
	file := filepath.Join(t.TempDir(), "queries.yaml")
	tests := fields{"tests": []fields{{"interval": "1m", "input_series": input, "promql_expr_test": queries}}}
	process.Check(t, os.WriteFile(file, process.Must(yaml.Marshal(tests)), 0o600))
	if out, err := exec.CommandContext(t.Context(), filepath.Join(root, "hack/tool"), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s\nseries: %q", err, out, values)
	}
}
