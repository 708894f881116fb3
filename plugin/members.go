package plugin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// memberStatus is a member in the output of status.
type memberStatus struct {
	Name     string `json:"name"`
	State    string `json:"state,omitempty"`
	Leads    int    `json:"leads"`
	Obstacle string `json:"obstacle,omitempty"`
	// Live is nil if the rest is from the status of the MessageBroker.
	Live *liveMember `json:"live,omitempty"`
}

// liveMember has the figures that only the broker knows.
type liveMember struct {
	Responds bool   `json:"responds"`
	Lease    bool   `json:"lease"`
	LagBytes int64  `json:"lagBytes"`
	Clients  int64  `json:"clients"`
	Version  string `json:"version,omitempty"`
}

func recordedMembers(b *v1.MessageBroker) (out []memberStatus) {
	for _, m := range b.Status.Members {
		out = append(out, memberStatus{Name: m.Name, State: m.State, Leads: int(m.Leads), Obstacle: m.Obstacle})
	}
	return out
}

// addMembers replaces the recorded members by those that the broker reports. It reports whether the answering node can
// list queues, which takes a quorum.
func (s *brokerStatus) addMembers(ctx context.Context, a *cluster.Admin) (current bool) {
	view, err := a.Members(ctx)
	if err != nil || len(view.Members) < 2 && len(s.Members) < 2 { // a single node; other faults show in the next request
		return true
	}
	s.Members, s.MembersSeenBy = nil, view.Node
	for _, m := range view.Members {
		if m.DiskFull && m.Obstacle == "" {
			m.Obstacle = "its volume is full"
		}
		s.Members = append(s.Members, memberStatus{m.Name, m.State, len(m.Leads), m.Obstacle, &liveMember{m.Responds, m.Lease, m.LagBytes, m.Clients, m.Version}})
	}
	return slices.ContainsFunc(view.Members, func(m admin.Member) bool { return m.Name == view.Node && m.Lease })
}

// clients returns the connections of all members that respond.
func (s *brokerStatus) clients() (n int) {
	for _, m := range s.Members {
		n += int(m.Live.Clients)
	}
	return n
}

// addUnready adds the reasons of pods that run and are not ready.
func (s *brokerStatus) addUnready(ctx context.Context, c *cluster.Cluster, b *v1.MessageBroker, pods []corev1.Pod) {
	const timeout = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, p := range c.Probes(ctx, b, slices.DeleteFunc(cluster.Running(pods), func(p corev1.Pod) bool { return resource.IsReady(&p) })) {
		var answer *admin.Error
		switch {
		case p.Health == cluster.Waiting: // its own reason asks for a command that the operator runs
			s.Problems = append(s.Problems, fmt.Sprintf("pod %s: it has no data that it may use, and waits until the cluster adds it", p.Pod.Name))
		case errors.As(p.Why, &answer):
			why := strings.Replace(answer.Message, "DELETE /v1/drain", "kubectl turnstone undrain "+b.Name, 1)
			s.Problems = append(s.Problems, fmt.Sprintf("pod %s: %s", p.Pod.Name, why))
		}
	}
}

func (s *brokerStatus) printMembers(w *bufio.Writer) {
	if len(s.Members) == 0 || s.Hibernated {
		return
	}
	title, header := "members, as the operator last saw them", []string{"MEMBER", "STATE", "LEADS"}
	if s.MembersSeenBy != "" {
		title, header = "members, as "+s.MembersSeenBy+" sees them", append(header, "RESPONDS", "LEASE", "LAG", "CLIENTS", "VERSION")
	}
	var rows [][]string
	for _, m := range s.Members {
		row := []string{m.Name, m.State, strconv.Itoa(m.Leads)}
		if l := m.Live; l != nil {
			row = append(row, strconv.FormatBool(l.Responds), strconv.FormatBool(l.Lease), console.Bytes(l.LagBytes), strconv.FormatInt(l.Clients, 10), l.Version)
		}
		rows = append(rows, append(row, m.Obstacle))
	}
	fmt.Fprintf(w, "\n%s\n", console.Visible(title))
	table(w, "  ", append(header, "OBSTACLE"), rows)
}
