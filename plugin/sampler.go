package plugin

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console/top"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// A sampler takes the samples of top: the queues from one pod, and the connections from each.
type sampler struct {
	cluster *cluster.Cluster
	broker  *v1alpha1.MessageBroker
	vhost   string

	first     *cluster.Admin
	clustered bool                      // another pod can replace the first
	others    map[string]*cluster.Admin // by pod
}

func (s *sampler) take(ctx context.Context) (top.Sample, error) {
	sample, err := top.Take(ctx, s.first.Client, s.vhost)
	if err != nil && s.clustered && ctx.Err() == nil {
		sample, err = s.takeElsewhere(ctx)
	}
	if err != nil || s.first.Pod == "" {
		return sample, err
	}
	s.clustered = len(sample.Members) > 1
	for _, m := range sample.Members {
		if !m.Responds || m.Name == sample.Node {
			continue
		}
		if connections, err := s.connectionsOf(ctx, m.Name); err == nil { // the summary names the members that are listed
			sample.Connections, sample.Listed = append(sample.Connections, connections...), append(sample.Listed, m.Name)
		}
	}
	slices.SortStableFunc(sample.Connections, func(a, b admin.ConnectionState) int { return a.Since.Compare(b.Since) })
	return sample, nil
}

func (s *sampler) takeElsewhere(ctx context.Context) (top.Sample, error) {
	a, err := s.cluster.Admin(ctx, s.broker, "")
	if err != nil {
		return top.Sample{}, err
	}
	s.first.Close()
	s.first = a
	return top.Take(ctx, a.Client, s.vhost)
}

// connectionsOf lists those of a member, which has the name of its pod.
func (s *sampler) connectionsOf(ctx context.Context, name string) ([]admin.ConnectionState, error) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if s.others[name] == nil {
		var pod corev1.Pod
		pod.Namespace, pod.Name = s.broker.Namespace, name
		a, err := s.cluster.AdminOf(ctx, s.broker, pod)
		if err != nil {
			return nil, err
		}
		s.others[name] = a
	}
	connections, err := s.others[name].Connections(ctx)
	if err != nil {
		s.others[name].Close()
		delete(s.others, name)
	}
	return connections, err
}

func (s *sampler) close() {
	s.first.Close()
	for _, a := range s.others {
		a.Close()
	}
}
