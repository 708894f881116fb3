package plugin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	parts "github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// brokerStatus is the output of status for one broker.
type brokerStatus struct {
	Namespace          string             `json:"namespace"`
	Name               string             `json:"name"`
	Ready              bool               `json:"ready"`
	Verdict            *verdict           `json:"verdict,omitempty"` // why the broker is not ready
	Mode               v1.Mode            `json:"mode,omitempty"`
	MemberCount        int32              `json:"memberCount,omitempty"`
	Paused             bool               `json:"paused,omitempty"`
	Hibernated         bool               `json:"hibernated,omitempty"`
	Version            string             `json:"version,omitempty"`
	Replicas           int32              `json:"replicas"`
	DesiredReplicas    int32              `json:"desiredReplicas"`
	ReadyReplicas      int32              `json:"readyReplicas"`
	Conditions         []metav1.Condition `json:"conditions,omitempty"`
	Endpoints          *v1.Endpoints      `json:"endpoints,omitempty"`
	CertificateExpires *metav1.Time       `json:"certificateExpires,omitempty"`
	Live               *liveStatus        `json:"live,omitempty"`
	Pods               []podStatus        `json:"pods,omitempty"`
	Members            []memberStatus     `json:"members,omitempty"`
	MembersSeenBy      string             `json:"membersSeenBy,omitempty"` // empty if they are from the status of the MessageBroker
	Kinds              []kindStatus       `json:"kinds,omitempty"`
	NotReady           []objectStatus     `json:"notReady,omitempty"`
	Problems           []string           `json:"problems,omitempty"`

	unreachable string // why the broker gave no answer
	unserved    string // why the broker, which has answered, does not serve
}

// liveStatus is the broker's own report of its state.
type liveStatus struct {
	Pod         string   `json:"pod,omitempty"`
	Connections int      `json:"connections"`
	Queues      int      `json:"queues"`
	Ready       int      `json:"ready"`
	Unacked     int      `json:"unacked"`
	Bytes       int64    `json:"bytes"`
	SafeToStop  bool     `json:"safeToStop"`
	Draining    bool     `json:"draining"`
	ConfigHash  string   `json:"configHash"`
	Pending     []string `json:"pendingConfiguration,omitempty"`
}

type podStatus struct {
	Name     string      `json:"name"`
	Phase    string      `json:"phase"`
	Ready    bool        `json:"ready"`
	Restarts int32       `json:"restarts"`
	Node     string      `json:"node,omitempty"`
	IP       string      `json:"ip,omitempty"`
	Created  metav1.Time `json:"created"`
}

type kindStatus struct {
	Kind  string `json:"kind"`
	Total int    `json:"total"`
	Ready int    `json:"ready"`
}

type objectStatus struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
}

func (p *plugin) statusCommand() *cobra.Command {
	var output format
	var all, live bool
	c := &cobra.Command{
		Use:   "status [BROKER] [flags]",
		Short: "Show the status of brokers and their objects",
		Long: "Show the status of a broker: its pods, members, conditions and self-reported state, its objects by kind, and the reason for each\n" +
			"that is not ready. Without a name, all brokers in the namespace are shown. The verdict comes from the pods and the broker's\n" +
			"answer. Exit code 1 if anything is not ready, and 3 if a broker does not answer.",
		Example: "  kubectl turnstone status\n  kubectl turnstone status broker -o wide\n  kubectl turnstone status -A -o json",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return p.status(c.Context(), args, all, live, output) },
	}
	output.addFormat(c, formatWide, formatJSON, formatYAML)
	c.Flags().BoolVarP(&all, "all-namespaces", "A", false, "show brokers in all namespaces")
	c.Flags().BoolVar(&live, "live", true, "also query the brokers")
	p.addAddress(c)
	return c
}

func (p *plugin) status(ctx context.Context, args []string, all, live bool, output format) error {
	if all && len(args) > 0 {
		return manage.Usagef("name a broker, or use --all-namespaces")
	}
	c, brokers, err := p.chosen(ctx, args, all)
	if err != nil {
		return err
	}
	var list []brokerStatus
	for i := range brokers {
		s, err := p.statusOf(ctx, c, &brokers[i], live)
		if err != nil {
			return err
		}
		list = append(list, s)
	}
	if done, err := output.structured(p.Out, list); done || err != nil {
		return cmp.Or(err, outcome(list))
	}
	for i, s := range list {
		if i > 0 {
			fmt.Fprintln(p.Out)
		}
		if err := s.print(p.Out, output == formatWide, time.Now()); err != nil {
			return err
		}
	}
	return outcome(list)
}

// answer returns the error of a command with a yes-or-no answer.
func answer(yes bool, err error) error {
	if err == nil && !yes {
		return errNo
	}
	return err
}

// problemConditions are the conditions that report a problem when they are False, even of a broker that is Ready.
var problemConditions = []string{
	condition.PodsSpread, condition.CPURequested, condition.LinksRunning, condition.DataRestored, condition.BackupSucceeded, condition.FleetsReady,
}

func (p *plugin) statusOf(ctx context.Context, c *cluster.Cluster, b *v1.MessageBroker, live bool) (brokerStatus, error) {
	s := brokerStatus{
		Namespace: b.Namespace, Name: b.Name, Mode: b.Status.Mode, MemberCount: b.Status.MemberCount, Version: b.Status.Version,
		Replicas: b.Status.Replicas, Conditions: b.Status.Conditions,
		Endpoints: b.Status.Endpoints, CertificateExpires: b.Status.CertificateExpires,
		Paused: b.Paused(), DesiredReplicas: ptr.Deref(b.Spec.Replicas, 1), Members: recordedMembers(b),
	}
	if ready := meta.FindStatusCondition(s.Conditions, condition.Ready); ready != nil {
		s.Hibernated = ready.Reason == condition.Hibernated && (s.Paused || b.Hibernates())
	}
	switch outdated := b.Status.ObservedGeneration != b.Generation; {
	case outdated && s.Paused:
		s.Problems = append(s.Problems, "the newest generation is not applied until the annotation "+v1.AnnotationPaused+" is removed")
	case outdated:
		s.Problems = append(s.Problems, "the operator has not reconciled the newest generation yet: is it running?")
	}
	for _, c := range s.Conditions {
		if c.Status == metav1.ConditionFalse && slices.Contains(problemConditions, c.Type) {
			s.Problems = append(s.Problems, c.Message)
		}
	}
	pods, err := c.Pods(ctx, b)
	if err != nil {
		return s, err
	}
	for _, pod := range pods {
		s.addPod(pod)
	}
	objects, err := c.Topology(ctx, b.Namespace, b.Name)
	if err != nil {
		return s, err
	}
	for _, o := range objects {
		if o.GetLabels()[parts.Label] == "" { // its Subscription reports for it
			s.addObject(o.GetObjectKind().GroupVersionKind().Kind, o, o.Common().Conditions)
		}
	}
	if err := s.addOtherKinds(ctx, c, b); err != nil {
		return s, err
	}
	if live {
		s.addLive(ctx, p, c, b, pods)
	}
	if live && p.address == "" && len(pods) > 1 {
		s.addUnready(ctx, c, b, pods)
	}
	s.judge(b)
	return s, nil
}

func (s *brokerStatus) addPod(pod corev1.Pod) {
	out := podStatus{
		Name: pod.Name, Phase: string(pod.Status.Phase), Ready: resource.IsReady(&pod), Node: pod.Spec.NodeName, IP: pod.Status.PodIP, Created: pod.CreationTimestamp,
	}
	for _, c := range pod.Status.ContainerStatuses {
		out.Restarts += c.RestartCount
	}
	if out.Ready && pod.DeletionTimestamp.IsZero() {
		s.ReadyReplicas++
	}
	s.Pods = append(s.Pods, out)
	for _, problem := range resource.Problems(&pod) {
		s.Problems = append(s.Problems, fmt.Sprintf("pod %s: %s", pod.Name, problem))
	}
}

// addOtherKinds adds the Subscriptions and Backups of a broker, if the cluster has those kinds.
func (s *brokerStatus) addOtherKinds(ctx context.Context, c *cluster.Cluster, b *v1.MessageBroker) error {
	var subscriptions v1.SubscriptionList
	var backups v1.BackupList
	for _, list := range []client.ObjectList{&subscriptions, &backups} {
		if err := c.Client.List(ctx, list, client.InNamespace(b.Namespace)); client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err) {
			return cluster.Explain(err)
		}
	}
	for i := range subscriptions.Items {
		if o := &subscriptions.Items[i]; o.Spec.BrokerRef.Name == b.Name {
			s.addObject("Subscription", o, o.Status.Conditions)
		}
	}
	for i := range backups.Items {
		if o := &backups.Items[i]; o.Spec.BrokerRef.Name == b.Name {
			s.addObject("Backup", o, o.Status.Conditions)
		}
	}
	return nil
}

func (s *brokerStatus) addObject(kind string, o client.Object, conditions []metav1.Condition) {
	if n := len(s.Kinds); n == 0 || s.Kinds[n-1].Kind != kind {
		s.Kinds = append(s.Kinds, kindStatus{Kind: kind})
	}
	count := &s.Kinds[len(s.Kinds)-1]
	count.Total++
	ready := meta.FindStatusCondition(conditions, condition.Ready)
	switch {
	case ready == nil:
		s.NotReady = append(s.NotReady, objectStatus{kind, o.GetName(), "Unknown", "the operator has not reconciled it yet"})
	case ready.Status != metav1.ConditionTrue:
		s.NotReady = append(s.NotReady, objectStatus{kind, o.GetName(), ready.Reason, ready.Message})
	case ready.ObservedGeneration != o.GetGeneration():
		s.NotReady = append(s.NotReady, objectStatus{kind, o.GetName(), "Outdated", "the operator has not reconciled the newest generation yet"})
	default:
		count.Ready++
	}
}

// addLive calls the broker, with a short timeout: status is also for brokers with faults.
func (s *brokerStatus) addLive(ctx context.Context, p *plugin, c *cluster.Cluster, b *v1.MessageBroker, pods []corev1.Pod) {
	const timeout = 5 * time.Second
	if p.address == "" && len(cluster.Running(pods)) == 0 {
		if !b.Hibernates() {
			s.Problems = append(s.Problems, "no pod runs")
		}
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := s.askLive(ctx, p, c, b); {
	case err != nil && ctx.Err() != nil:
		s.unreachable = fmt.Sprintf("the broker does not answer within %s", timeout)
	case err != nil:
		s.unreachable = fmt.Sprintf("the broker was not asked: %v", cluster.ExplainAdmin(err))
	default:
		return
	}
	s.Problems = append(s.Problems, s.unreachable)
}

func (s *brokerStatus) askLive(ctx context.Context, p *plugin, c *cluster.Cluster, b *v1.MessageBroker) error {
	a, err := c.Admin(ctx, b, p.address)
	if err != nil {
		return err
	}
	defer a.Close()
	if !s.addMembers(ctx, a) {
		s.unserved = s.MembersSeenBy + " has no lease"
		s.Problems = append(s.Problems, "queues and connections are unknown: "+s.unserved)
		return nil
	}
	live, problems, err := askNode(ctx, a, b)
	if err != nil {
		return err
	}
	if s.MembersSeenBy != "" {
		live.Connections = s.clients()
		for i := range problems {
			problems[i] = fmt.Sprintf("pod %s: %s", s.MembersSeenBy, problems[i])
		}
	}
	s.Live, s.Problems = live, append(s.Problems, problems...)
	var refusal *admin.Error
	if _, err = a.Ready(ctx); errors.As(err, &refusal) {
		s.unserved, err = strings.Replace(refusal.Message, "DELETE /v1/drain", "kubectl turnstone undrain "+b.Name, 1), nil
	}
	return err
}

func askNode(ctx context.Context, a *cluster.Admin, b *v1.MessageBroker) (*liveStatus, []string, error) {
	stop, err := a.SafeToStop(ctx)
	if err != nil {
		return nil, nil, err
	}
	queues, err := a.Queues(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	config, err := a.Config(ctx)
	if err != nil {
		return nil, nil, err
	}
	out := &liveStatus{
		Pod: a.Pod, Connections: stop.Connections, Queues: len(queues), SafeToStop: stop.Safe, Draining: stop.Draining,
		ConfigHash: config.Hash, Pending: config.Pending,
	}
	for _, q := range queues {
		out.Ready, out.Unacked, out.Bytes = out.Ready+q.Ready, out.Unacked+q.Unacked, out.Bytes+q.Bytes
	}
	var problems []string
	for _, reason := range stop.Reasons {
		problems = append(problems, "not safe to stop: "+reason)
	}
	if stop.Draining {
		problems = append(problems, fmt.Sprintf("the broker is draining: kubectl turnstone undrain %s lets clients in again", b.Name))
	}
	if config.Problem != "" {
		problems = append(problems, "the configuration file was not applied: "+config.Problem)
	}
	return out, problems, nil
}

func (s *brokerStatus) print(out io.Writer, wide bool, now time.Time) error {
	w := bufio.NewWriter(out)
	fmt.Fprintf(w, "MessageBroker %s/%s: %s\n", s.Namespace, s.Name, console.Visible(s.state()))
	s.printFacts(w, wide, now)
	s.printPods(w, wide, now)
	s.printMembers(w)
	s.printObjects(w)
	if len(s.Problems) > 0 {
		fmt.Fprintln(w, "\nproblems")
		for _, problem := range s.Problems {
			fmt.Fprintf(w, "  - %s\n", console.Visible(problem))
		}
	}
	return w.Flush()
}

func (s *brokerStatus) printFacts(w io.Writer, wide bool, now time.Time) {
	fact := func(name, text string) {
		if text != "" {
			fmt.Fprintf(w, "  %-13s%s\n", name, console.Visible(text))
		}
	}
	fact("version", s.Version)
	fact("replicas", fmt.Sprintf("%d of %d ready", s.ReadyReplicas, max(s.Replicas, s.DesiredReplicas)))
	fact("mode", s.modeText())
	if c := meta.FindStatusCondition(s.Conditions, condition.ClientsServed); c != nil {
		fact("available", strings.TrimSuffix(fmt.Sprintf("%s, as the operator last saw it: %s: %s", c.Status, c.Reason, c.Message), ": "))
	}
	if c := meta.FindStatusCondition(s.Conditions, condition.RestartPending); c != nil {
		fact("restart", c.Message)
	}
	if s.CertificateExpires != nil {
		fact("certificate", "expires in "+age(now, s.CertificateExpires.Time))
	}
	if l := s.Live; l != nil {
		fact("connections", strconv.Itoa(l.Connections))
		fact("queues", fmt.Sprintf("%d with %s ready, %d unacknowledged, %s", l.Queues, plural(l.Ready, "message", "messages"), l.Unacked, console.Bytes(l.Bytes)))
		fact("pending", strings.Join(l.Pending, ", "))
	}
	if e := s.Endpoints; e != nil {
		fact("endpoints", e.MQTTS+"  "+e.AMQPS)
		if wide {
			fact("", e.MQTT+"  "+e.AMQP+"  "+e.Admin)
		}
		fact("stomp", listed(wide, []string{e.STOMPS, e.STOMPWSS}, []string{e.STOMP, e.STOMPWS}))
		fact("openwire", listed(wide, []string{e.OpenWires}, []string{e.OpenWire}))
	}
	if wide {
		for _, c := range s.Conditions {
			fact("condition", fmt.Sprintf("%s=%s %s %s, since %s", c.Type, c.Status, c.Reason, c.Message, age(c.LastTransitionTime.Time, now)))
		}
		if s.Live != nil {
			fact("config hash", s.Live.ConfigHash)
		}
	}
}

// listed returns the URLs of a protocol's listeners with TLS. It adds the plain ones if the output is wide, or if there are no others.
func listed(wide bool, secure, plain []string) string {
	if wide || cmp.Or(secure...) == "" {
		secure = slices.Concat(secure, plain)
	}
	return strings.Join(strings.Fields(strings.Join(secure, " ")), "  ")
}

// modeText is empty under an operator that does not report the mode.
func (s *brokerStatus) modeText() string {
	if s.Mode != v1.ModeCluster || s.MemberCount == 0 {
		return string(s.Mode)
	}
	return fmt.Sprintf("%s of %s", s.Mode, plural(int(s.MemberCount), "member", "members"))
}

func (s *brokerStatus) printPods(w *bufio.Writer, wide bool, now time.Time) {
	if len(s.Pods) == 0 {
		return
	}
	header := []string{"POD", "READY", "STATUS", "RESTARTS", "AGE"}
	if wide {
		header = append(header, "NODE", "IP")
	}
	var rows [][]string
	for _, pod := range s.Pods {
		row := []string{pod.Name, strconv.FormatBool(pod.Ready), pod.Phase, strconv.Itoa(int(pod.Restarts)), age(pod.Created.Time, now)}
		if wide {
			row = append(row, pod.Node, pod.IP)
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(w)
	table(w, "  ", header, rows)
}

func (s *brokerStatus) printObjects(w *bufio.Writer) {
	if len(s.Kinds) == 0 {
		return
	}
	var rows [][]string
	for _, k := range s.Kinds {
		rows = append(rows, []string{k.Kind, strconv.Itoa(k.Total), strconv.Itoa(k.Ready), strconv.Itoa(k.Total - k.Ready)})
	}
	fmt.Fprintln(w)
	table(w, "  ", []string{"KIND", "OBJECTS", "READY", "NOT READY"}, rows)
	if len(s.NotReady) == 0 {
		return
	}
	rows = nil
	for _, o := range s.NotReady {
		rows = append(rows, []string{strings.ToLower(o.Kind) + "/" + o.Name, o.Reason, o.Message})
	}
	fmt.Fprintln(w)
	table(w, "  ", []string{"NOT READY", "REASON", "MESSAGE"}, rows)
}
