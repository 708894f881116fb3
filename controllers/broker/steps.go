package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// A step reconciles one kind of object. It returns an unmet precondition as a wait, and a failure as an error. If it waits or is
// refused, the steps that need it are left out, and the others go on: a mistake in one field does not keep a broker from hibernating,
// or its status from being true.
type step struct {
	name  string
	run   func(context.Context, *scope) (wait, error)
	needs []string
}

// basics are the steps that every other step needs.
var basics = []step{
	{name: "pods", run: listPods},
	{name: "finalizer", run: guard},
	{name: "history", run: readHistory},
	{name: "backup reference", run: resolveBackup},
	{name: "origin", run: traceOrigin},
	{name: "membership", run: membership},
	{name: "deleted claim", run: deletedClaim},
	{name: "maintenance window", run: maintenanceWindow},
	{name: "metadata", run: metadata},
}

// mounted are the steps without which a new pod cannot start.
var mounted = []string{"certificates", "peer certificate", "credentials", "encryption key"}

// steps in order: objects that a pod mounts come before the pod.
var steps = []step{
	{"certificates", certificates, nil},
	{"peer certificate", peerCertificate, []string{"certificates"}},
	{"credentials", credentials, []string{"certificates"}},
	{"encryption key", encryptionKey, nil},
	{"spec", acceptSpec, nil},
	{"replicas", replicas, nil},
	{"login files", loginFiles, []string{"spec"}},
	{"configuration", configuration, append([]string{"spec", "replicas", "login files"}, mounted...)},
	{"login hold", holdLogins, nil},
	{"access", access, []string{"spec", "replicas"}},
	{"services", services, []string{"spec"}},
	{"admin service", adminService, nil},
	{"routes", routes, []string{"spec"}},
	{"volumes", volumes, nil},
	{"storage class", storageClass, nil},
	{"backups", backups, []string{"credentials", "services"}},
	{"restore", awaitBackup, nil},
	{"statefulset", statefulSet, []string{"configuration", "access", "volumes", "restore"}},
	{"scale", scale, []string{"replicas"}},
	{"claim template", claimTemplate, []string{"statefulset", "scale", "storage class"}},
	{"removed claims", removedClaims, []string{"scale"}},
	{"refresh of login files", refreshLoginFiles, []string{"configuration"}},
	{"members", members, []string{"scale"}},
	{"admin API", adminAPI, []string{"configuration", "members"}},
	{"links", links, []string{"spec", "access"}},
	{"fleets", fleets, []string{"admin API"}},
	{"parameters", parameters, []string{"admin API"}},
	{"binding", binding, []string{"admin API"}},
	{"monitoring", monitoring, []string{"admin API"}},
	{"image", recordImage, []string{"statefulset", "admin API"}},
}

// run runs the steps and sets the state. A returned error is worth an immediate retry.
func (s *scope) run(ctx context.Context) error {
	for i, st := range slices.Concat(basics, steps) {
		if !s.finished(st.needs...) {
			continue
		}
		if err := s.runStep(ctx, st); err != nil {
			s.state = condition.Waiting(condition.ReconcileFailed, err.Error())
			return err
		}
		if i < len(basics) && !s.done[st.name] {
			break
		}
	}
	s.again(healthyEvery)
	switch no := graver(s.stop, s.held); {
	case no != nil && no.stuck:
		s.state = condition.Stuck(no.reason, no.message)
	case no != nil:
		s.state = condition.Waiting(no.reason, no.message)
	case s.hibernates():
		s.state = condition.OK(condition.Hibernated, "no pod runs, as spec.replicas says; the data is kept")
	default:
		s.state = condition.OK(condition.Available, "the broker is serving")
	}
	return nil
}

// runStep records that a step has finished, or why it has not.
func (s *scope) runStep(ctx context.Context, st step) error {
	w, err := st.run(ctx, s)
	no, err := refused(err, st.name)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", st.name, err)
	case no == nil && w.reason == "":
		s.done[st.name] = true
		return nil
	case no == nil:
		no = &trouble{w.reason, w.message, false, w.after}
	}
	s.stop = graver(s.stop, no)
	s.again(no.after)
	return nil
}

// finished reports whether some steps have all finished in this reconcile.
func (s *scope) finished(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !s.done[name] })
}
