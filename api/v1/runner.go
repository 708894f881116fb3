package v1

import "strconv"

// A Runner is a Link or a Rule: it runs in its broker as a user, and has ends whose secrets come from Secrets.
// +kubebuilder:object:generate=false
type Runner interface {
	Topology
	// ActsAs returns spec.user and spec.userRef.
	ActsAs() (user string, ref *LocalReference)
	// ActAs replaces spec.user by a reference.
	ActAs(*LocalReference)
	// Progress returns the status.
	Progress() *LinkStatus
	// Ends returns the ends by their names: source and target, or for the webhooks of a rule the results of ActionEnd.
	Ends() map[string]LinkEnd
	// SetEnd replaces one of them.
	SetEnd(name string, e LinkEnd)
}

// The names of a Link's ends.
const (
	SourceEnd = "source"
	TargetEnd = "target"
)

// ActionEnd returns the name of the end of a rule's action. The error action follows the others.
func ActionEnd(action int) string { return "action-" + strconv.Itoa(action) }

// ActsAs implements Runner.
func (o *Link) ActsAs() (string, *LocalReference) { return o.Spec.User, o.Spec.UserRef }

// ActAs implements Runner.
func (o *Link) ActAs(ref *LocalReference) { o.Spec.User, o.Spec.UserRef = "", ref }

// Progress implements Runner.
func (o *Link) Progress() *LinkStatus { return &o.Status }

// Ends implements Runner.
func (o *Link) Ends() map[string]LinkEnd {
	return map[string]LinkEnd{SourceEnd: o.Spec.Source, TargetEnd: o.Spec.Target}
}

// SetEnd implements Runner.
func (o *Link) SetEnd(name string, e LinkEnd) {
	if name == SourceEnd {
		o.Spec.Source = e
	} else {
		o.Spec.Target = e
	}
}

// ActsAs implements Runner.
func (o *Rule) ActsAs() (string, *LocalReference) { return o.Spec.User, o.Spec.UserRef }

// ActAs implements Runner.
func (o *Rule) ActAs(ref *LocalReference) { o.Spec.User, o.Spec.UserRef = "", ref }

// Progress implements Runner.
func (o *Rule) Progress() *LinkStatus { return &o.Status }

func (o *Rule) webhooks() map[string]*RuleWebhook {
	all := make(map[string]*RuleWebhook)
	for i, a := range o.Spec.Actions {
		if a.Webhook != nil {
			all[ActionEnd(i)] = a.Webhook
		}
	}
	if a := o.Spec.ErrorAction; a != nil && a.Webhook != nil {
		all[ActionEnd(len(o.Spec.Actions))] = a.Webhook
	}
	return all
}

// Ends implements Runner.
func (o *Rule) Ends() map[string]LinkEnd {
	ends := make(map[string]LinkEnd)
	for name, w := range o.webhooks() {
		e := LinkEnd{URLSecretRef: w.URLSecretRef, Username: w.Username, PasswordSecretRef: w.PasswordSecretRef, TLS: w.TLS, HTTP: new(w.LinkWebhook)}
		if w.URL != "" {
			e.URLs = []string{w.URL}
		}
		ends[name] = e
	}
	return ends
}

// SetEnd implements Runner.
func (o *Rule) SetEnd(name string, e LinkEnd) {
	w := o.webhooks()[name]
	*w = RuleWebhook{URLSecretRef: e.URLSecretRef, Username: e.Username, PasswordSecretRef: e.PasswordSecretRef, TLS: e.TLS, LinkWebhook: *e.HTTP}
	if len(e.URLs) > 0 {
		w.URL = e.URLs[0]
	}
}
