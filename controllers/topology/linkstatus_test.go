package topology

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

func TestReadyFollowsOnlyLastingRetries(t *testing.T) {
	l := &v1.Link{}
	condition.Set(&l.Status.Conditions, 1, condition.OK(condition.Synced, ""))
	const soon, later = -time.Minute, time.Minute
	for i, step := range []struct {
		state admin.LinkState
		lag   int
		when  time.Duration
		want  string // Ready, Running and the lag
	}{
		{admin.LinkRunning, 100, later, "Synced LinkRunning 100"},
		{admin.LinkRetrying, 105, soon, "Synced LinkRetrying 100"},
		{admin.LinkRetrying, 200, later, "LinkRetrying LinkRetrying 200"},
		{admin.LinkStarting, 200, later, "LinkRetrying LinkStarting 200"},
		{admin.LinkIdle, 0, later, "Synced LinkRunning 0"},
		{admin.LinkPaused, 0, later, "Synced LinkPaused 0"},
	} {
		setProgress(l, &admin.Link{LinkProgress: admin.LinkProgress{State: step.state, Lag: step.lag}}, time.Now().Add(step.when))
		running := meta.FindStatusCondition(l.Status.Conditions, condition.Running)
		if got := fmt.Sprintf("%s %s %d", readyOf(l).Reason, running.Reason, *l.Status.Lag); got != step.want {
			t.Errorf("step %d: %s, wanted %s", i, got, step.want)
		}
	}
}

func TestOnlyPEMSecretsOfALinkLoseTheirByteOrderMark(t *testing.T) {
	const block = "-----BEGIN"
	ref := new(v1.SecretKeyReference)
	var e object.LinkEnd
	for _, f := range secretFieldsOf(v1.LinkEnd{PasswordSecretRef: ref, TLS: &v1.LinkTLS{CASecretRef: ref, CertificateSecretRef: ref, KeySecretRef: ref}}, &e) {
		f.set("\ufeff" + block)
	}
	if e.TLS.CA != block || e.TLS.Certificate != block || e.TLS.Key != block || e.Password == block {
		t.Errorf("authority %q, certificate %q, key %q, password %q", e.TLS.CA, e.TLS.Certificate, e.TLS.Key, e.Password)
	}
}
