package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// credentials maintains the Secrets of the administrator and of the default user. Their passwords come from Secrets that
// the spec names, or are generated once, and anew when a Secret is deleted or loses its password. The resulting password
// is sent to the broker: by readmit and syncBinding, and for the administrator also by the file that the pod mounts.
func credentials(ctx context.Context, s *scope) (wait, error) {
	from := cmp.Or(s.broker.Spec.Credentials, &v1.Credentials{})
	s.clear(condition.CredentialsReady)
	admin, w, err := s.keepCredential(ctx, resource.AdminSecret(s.broker.Name), resource.AdminUser, from.Admin)
	if admin == nil {
		return w, err
	}
	s.adminPassword = string(admin.Data[resource.KeyPassword])
	s.binding, w, err = s.keepCredential(ctx, resource.DefaultUserSecret(s.broker.Name), resource.DefaultUser, from.DefaultUser)
	return w, err
}

// keepCredential maintains the Secret of a user. Without a password it returns no Secret, and a trouble.
func (s *scope) keepCredential(ctx context.Context, secret, user string, from *v1.PasswordReference) (*corev1.Secret, wait, error) {
	build := func(password string) *corev1.Secret {
		return resource.CredentialSecret(s.broker, secret, user, password, s.bundle)
	}
	old, err := s.secret(ctx, build(""))
	if err != nil {
		return nil, wait{}, err
	}
	password := resource.PasswordIn(old, resource.KeyPassword)
	if old.Annotations[resource.AnnotationPassword] == resource.PasswordMark(old) { // the broker has exactly this password, and so have clients
		password = string(old.Data[resource.KeyPassword])
	}
	if from != nil {
		given, no, err := s.givenPassword(ctx, *from)
		if err != nil {
			return nil, wait{}, err
		}
		if no != nil && password == "" {
			return nil, wait{no.reason, no.message, no.after}, nil
		}
		password = cmp.Or(given, password)
	}
	if password == "" {
		password = rand.Text()
	}
	wanted := build(password)
	if old.UID == "" {
		wanted.Annotations = map[string]string{resource.AnnotationPassword: resource.NewPassword}
	}
	kept, err := s.keep(ctx, old, wanted)
	return kept, wait{}, err
}

// givenPassword returns the password in a user's Secret. While it is missing, the current one stays in use.
func (s *scope) givenPassword(ctx context.Context, from v1.PasswordReference) (string, *trouble, error) {
	secret, no, err := s.foreignSecret(ctx, from.Name)
	if err != nil {
		return "", nil, err
	}
	password := ""
	if no == nil {
		if password = resource.PasswordIn(secret, from.Key); password != "" {
			return password, nil, nil
		}
		no = &trouble{condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it holds no password: spec.credentials reads it", from.Name, from.Key), true, pollInterval}
	}
	s.noteTrouble(condition.CredentialsReady, no)
	return "", no, nil
}

// passwordOverlap is how long a password stays valid beside its successor, in seconds.
const passwordOverlap = 3600

// readmit gives the broker the administrator's password from a Secret that was deleted or edited, using the password
// that it accepted last. It reports whether the broker has the new one then. An operator that does not know the
// previous one, since it has just started, waits for the broker to read its mounted file.
func (s *scope) readmit(ctx context.Context) bool {
	former, known := s.accepted.Load(s.key())
	if !known || former == s.adminPassword {
		return false
	}
	c, err := s.Connections.As(ctx, s.broker, resource.AdminUser, former.(string))
	if err != nil {
		return false
	}
	defer c.Close()
	u, err := userOf(ctx, c, resource.AdminUser)
	return err == nil && u != nil && setPassword(ctx, c, *u, s.adminPassword) == nil
}

// binding gives the default user the password of its Secret, once for each password, and records that in the Secret.
func binding(ctx context.Context, s *scope) (wait, error) {
	if s.admin == nil {
		return wait{}, nil
	}
	done, err := s.syncBinding(ctx)
	if err != nil || !done {
		return unreachable(s, err)
	}
	return wait{}, s.mark(ctx, s.binding.DeepCopy(), resource.AnnotationPassword, resource.PasswordMark(s.binding))
}

// syncBinding sends the password of the default user's Secret to the broker, and reports whether that is done. A Secret
// of an older version has no mark: if the broker has another password then, that may be intended, and the owner decides.
func (s *scope) syncBinding(ctx context.Context) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	invalid := func(reason, format string, args ...any) {
		s.note(condition.BindingReady, metav1.ConditionFalse, reason, fmt.Sprintf("Secret %s is not valid: ", s.binding.Name)+fmt.Sprintf(format, args...))
	}
	u, err := userOf(ctx, s.admin, resource.DefaultUser)
	switch {
	case err != nil:
		return false, err
	case u == nil:
		invalid(condition.Missing, "the broker has no user %q", resource.DefaultUser)
		return false, nil
	case u.Owner != "":
		invalid(condition.ResourceConflict, "user %q belongs to %s (%s), which has credentials of its own", resource.DefaultUser, u.Ref, u.Owner)
		return false, nil
	case s.binding.Annotations[resource.AnnotationPassword] == resource.PasswordMark(s.binding) && !s.lostDefaultUser():
		return true, nil
	}
	password, valid := string(s.binding.Data[resource.KeyPassword]), true
	if _, marked := s.binding.Annotations[resource.AnnotationPassword]; marked {
		err = setPassword(ctx, s.admin, *u, password)
	} else {
		valid, err = s.admits(ctx, resource.DefaultUser, password)
	}
	if err != nil {
		return false, err
	}
	s.clear(condition.BindingReady)
	if !valid {
		invalid(condition.CredentialsRejected, "the broker has another password for user %q; delete the Secret, and both get a new one", resource.DefaultUser)
	}
	return true, nil
}

// lostDefaultUser reports whether the default user was missing or had another owner at the last reconcile.
func (s *scope) lostDefaultUser() bool {
	c := meta.FindStatusCondition(s.broker.Status.Conditions, condition.BindingReady)
	return c != nil && c.Reason != condition.CredentialsRejected
}

// admits reports whether the broker accepts a user's password.
func (s *scope) admits(ctx context.Context, user, password string) (bool, error) {
	c, err := s.Connections.As(ctx, s.broker, user, password)
	if err != nil {
		return false, err
	}
	defer c.Close()
	_, err = c.Overview(ctx)
	if adminapi.HasStatus(err, http.StatusForbidden) { // the password is right, but the user is no administrator
		return true, nil
	}
	if unauthorized(err) {
		return false, nil
	}
	return err == nil, err
}

// userOf returns a user of a broker; nil if there is none.
func userOf(ctx context.Context, c *adminapi.Client, name string) (*object.Object, error) {
	key := object.Key{Kind: object.KindUser, Name: name}
	list, err := c.ObjectsIn(ctx, "", object.KindUser, []int{key.Bucket()})
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(list.Objects, func(o object.Object) bool { return o.Key == key }); i >= 0 {
		return &list.Objects[i], nil
	}
	return nil, nil
}

// setPassword changes only the password of a user. The previous one stays valid for a while.
func setPassword(ctx context.Context, c *adminapi.Client, u object.Object, password string) error {
	spec, err := object.Decode[object.UserSpec](u)
	if err != nil {
		return err
	}
	spec.Password, spec.OverlapSeconds = password, passwordOverlap
	wanted, err := object.New(object.KindUser, "", u.Name, spec)
	if err != nil {
		return err
	}
	response, err := c.Apply(ctx, adminapi.ApplyRequest{Owner: anyOwner, Changes: []object.Change{{Object: wanted}}})
	if err != nil {
		return err
	}
	for _, r := range response.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			return fmt.Errorf("set the password of user %s: %s", u.Name, r.Message)
		}
	}
	return nil
}
