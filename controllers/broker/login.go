package broker

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// loginFiles copies the Secrets of login sources into the Secret that the pods mount. A file that cannot be used keeps its former content.
func loginFiles(ctx context.Context, s *scope) (wait, error) {
	s.clear(condition.LoginSourcesReady)
	files, wanted := resource.LoginFiles(s.broker), resource.LoginSecret(s.broker)
	if len(files) == 0 { // a Secret that exists is emptied, since the operator may not delete it
		present := &corev1.Secret{}
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(wanted), present); err != nil || !s.labelled(present) {
			return wait{}, client.IgnoreNotFound(err)
		}
	}
	former, err := s.secret(ctx, wanted)
	if err != nil {
		return wait{}, err
	}
	for _, f := range files {
		from, no, err := s.foreignSecret(ctx, f.Secret)
		if err != nil {
			return wait{}, err
		}
		if no == nil {
			if err = f.Copy(wanted, from); err == nil {
				continue
			}
			no = &trouble{condition.SecretUnusable, err.Error(), true, pollInterval}
		}
		field, loss := f.Field, "the web page cannot log in at the identity provider"
		if f.Source != "" {
			field, loss = fmt.Sprintf("login source %q, %s", f.Source, f.Field), admitsNoClient
		}
		no.message = field + ": " + no.message
		s.noteLogin(no, f.Keep(wanted, former), loss)
	}
	if len(files) > 0 && s.notes[condition.LoginSourcesReady] == nil && slices.ContainsFunc(s.pods, lacksLoginFiles) {
		s.note(condition.LoginSourcesReady, metav1.ConditionFalse, condition.Restart, "login sources with Secrets work when the pods have restarted with their volume")
	}
	s.loginFiles = wanted.Data
	return wait{}, s.apply(ctx, wanted)
}

const admitsNoClient = "the source admits no client"

// noteLogin reports a problem of a login source. The broker stays Ready if the source still works; otherwise loss says what fails.
func (s *scope) noteLogin(no *trouble, works bool, loss string) {
	if works {
		no.message += "; until then, the former content stays in use"
	} else {
		no.message += "; until then, " + loss
		s.hold(no)
	}
	if s.notes[condition.LoginSourcesReady] == nil || s.held == no {
		s.note(condition.LoginSourcesReady, metav1.ConditionFalse, no.reason, no.message)
	}
	s.again(no.after)
}

func lacksLoginFiles(p *corev1.Pod) bool { return p != nil && !resource.MountsLoginFiles(&p.Spec) }

// mountsLoginFiles reports whether the pods get the volume of login files. New brokers have it from the beginning, and the pods of an
// older operator restart for it only when a source needs it.
func (s *scope) mountsLoginFiles(running *appsv1.StatefulSet) bool {
	switch {
	case len(resource.LoginFiles(s.broker)) > 0:
		return true
	case running != nil:
		return resource.MountsLoginFiles(&running.Spec.Template.Spec)
	}
	return !slices.ContainsFunc(s.pods, lacksLoginFiles)
}

// annotationLoginFiles of a pod changes with the files of its login sources.
const annotationLoginFiles = "messaging.turnstone.dev/login-files"

// refreshLoginFiles annotates the pods when their login files have changed. The kubelet updates the volumes of a changed pod at once, and
// otherwise only within a minute or two.
func refreshLoginFiles(ctx context.Context, s *scope) (wait, error) {
	names := loginFilesOf(s.config)
	if len(names) == 0 {
		return wait{}, nil
	}
	code := hmac.New(sha256.New, []byte(s.adminPassword)) // a plain hash would let the readers of pods guess passwords
	if err := json.NewEncoder(code).Encode([]any{names, s.loginFiles, s.issuer}); err != nil {
		return wait{}, err
	}
	mark := fmt.Sprintf("%.8x", code.Sum(nil))
	for _, pod := range s.pods {
		if pod == nil || pod.Annotations[annotationLoginFiles] == mark {
			continue
		}
		if err := s.patchMetadata(ctx, pod, Owner, withAnnotation(annotationLoginFiles, mark)); client.IgnoreNotFound(err) != nil {
			return wait{}, err
		}
	}
	return wait{}, nil
}

func loginFilesOf(c config.Config) (names []string) {
	for _, source := range c.Auth.Sources {
		names = append(names, source.Files()...)
	}
	if name := c.Auth.PageLogin.ClientSecretFile; name != "" {
		names = append(names, name)
	}
	return names
}

// namesNewFiles reports whether the wanted login sources name a file that a broker does not read yet. The kubelet must bring such a
// configuration together with the file: if the configuration came first, a source that works would admit no client in between.
func namesNewFiles(state adminapi.ConfigState, wanted config.Config) bool {
	var inForce config.Config
	if json.Unmarshal(state.Config, &inForce) != nil {
		return false
	}
	has := loginFilesOf(inForce)
	return slices.ContainsFunc(loginFilesOf(wanted), func(name string) bool { return !slices.Contains(has, name) })
}
