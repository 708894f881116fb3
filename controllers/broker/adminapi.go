package broker

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// callTimeout limits the calls to a broker in one step.
const callTimeout = 5 * time.Second

// adminAPI checks whether the broker serves, and whether it accepts the operator's password.
func adminAPI(ctx context.Context, s *scope) (wait, error) {
	if s.hibernates() {
		s.clear(condition.ConfigurationPending)
		return wait{}, nil
	}
	// The client logs in with the Secret in the cache, which may not have the password of this reconcile yet.
	login, err := s.secret(ctx, resource.CredentialSecret(s.broker, resource.AdminSecret(s.broker.Name), resource.AdminUser, "", nil))
	if err != nil {
		return wait{}, err
	}
	all, err := s.adminClients(ctx)
	if err != nil {
		return wait{}, err
	}
	c := all[0]
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	health, err := c.Ready(ctx)
	if err == nil {
		s.health = &health
		err = s.confirmAll(ctx, all) // it needs the operator's password, too
		if unauthorized(err) && s.readmit(ctx) {
			err = s.confirmAll(ctx, all)
		}
	}
	if err == nil {
		s.admin = c
		s.accepted.Store(s.key(), string(login.Data[resource.KeyPassword]))
		err = s.measure(ctx, c)
	}
	return unreachable(s, err)
}

// adminClients returns a client for each of several pods that serves and has answered, or else that of the broker's Service.
func (s *scope) adminClients(ctx context.Context) (all []*adminapi.Client, err error) {
	for i, p := range s.members {
		if !p.Serves() || p.View == nil {
			continue
		}
		c, err := s.Connections.ToPod(ctx, s.broker, s.pods[i])
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(all) > 0 {
		return all, nil
	}
	c, err := s.Connections.To(ctx, s.broker)
	return []*adminapi.Client{c}, err
}

func unauthorized(err error) bool { return adminapi.HasStatus(err, http.StatusUnauthorized) }

func unreachable(s *scope, err error) (wait, error) {
	switch {
	case err == nil && len(s.health.Problems) > 0:
		return wait{condition.BrokerUnavailable, strings.Join(s.health.Problems, "; "), waitingEvery}, nil
	case err == nil:
		return wait{}, nil
	case unauthorized(err):
		s.again(pollInterval) // the kubelet may be about to update the password in the pod
		return wait{}, &refusal{condition.CredentialsRejected, fmt.Sprintf(
			"the broker refuses the administrator's password in Secret %s: it takes a new one from its mounted file, within two minutes or when the pod restarts; if this lasts, delete the Secret, which makes another password, or write the valid one into it. "+
				"Well-known passwords such as admin are refused",
			resource.AdminSecret(s.broker.Name))}
	}
	return wait{condition.BrokerUnavailable, fmt.Sprintf("the admin API does not answer: %v", err), waitingEvery}, nil
}
