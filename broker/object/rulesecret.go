package object

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// AsWebhookError turns an error about the fields of RuleWebhook.End into one about the fields of the webhook; nil stays nil.
func AsWebhookError(err error) error {
	if err == nil {
		return nil
	}
	text := strings.TrimPrefix(err.Error(), "http.")
	if rest, ok := strings.CutPrefix(text, "urls[0]"); ok {
		text = "url" + rest
	}
	return errors.New(text)
}

// ChangeWebhooks replaces each webhook by a changed copy, which has one URL. The index is that in AllActions. It does not change what the
// spec shares with others.
func (s *RuleSpec) ChangeWebhooks(change func(action int, e *LinkEnd) error) error {
	if s.Actions = slices.Clone(s.Actions); s.ErrorAction != nil {
		s.ErrorAction = new(*s.ErrorAction)
	}
	for i, a := range s.AllActions() {
		if a.Webhook == nil {
			continue
		}
		e := a.Webhook.End()
		if err := change(i, e); err != nil {
			return err
		}
		a.Webhook = webhookOf(e)
	}
	return nil
}

// HideSecrets replaces the secrets of the rule's webhooks by HiddenSecret, and removes their sealed form.
func (s *RuleSpec) HideSecrets() {
	s.ChangeWebhooks(func(_ int, e *LinkEnd) error { //nolint:errcheck // the change has no error
		e.hideSecrets()
		return nil
	})
	s.Annotations = maps.Clone(s.Annotations)
	for key, note := range s.Annotations {
		if strings.HasPrefix(key, ActionAnnotation) { // a dialect may keep a second URL of a webhook there
			s.Annotations[key] = HideURL(note)
		}
	}
	s.Sealed = ""
}

// ActionAnnotation begins the annotation of a rule that is about one action, whose number follows.
const ActionAnnotation = "action:"

// RestoreSecrets is LinkSpec.RestoreSecrets. Each webhook gets the secrets of the stored webhook that it continues.
func (s *RuleSpec) RestoreSecrets(stored RuleSpec) error {
	before := s.formerWebhooks(stored)
	return s.ChangeWebhooks(func(action int, e *LinkEnd) error {
		if err := e.restoreSecrets(cmp.Or(before[action], new(LinkEnd)), s.User == stored.User); err != nil {
			return fmt.Errorf("%s.%w", s.FieldOf(action), AsWebhookError(err))
		}
		return nil
	})
}

// formerWebhooks returns the stored webhook that each action continues, by its index in AllActions. It pairs the webhooks that look the
// same, then those with the same name and URL, and then those with the same URL, each in their order. If some of a group were removed, the
// request does not tell which, and the others get no secrets.
func (s *RuleSpec) formerWebhooks(stored RuleSpec) map[int]*LinkEnd {
	shown := stored
	shown.HideSecrets()
	wanted, plain, hidden := s.AllActions(), stored.AllActions(), shown.AllActions()
	whole := func(a *RuleAction) string {
		text, _ := json.Marshal(a) // it is plain data
		return string(text)
	}
	named := func(a *RuleAction) string { return a.Webhook.URL + " " + a.Name }
	located := func(a *RuleAction) string { return a.Webhook.URL }
	former, taken := make(map[int]*LinkEnd), make(map[int]bool)
	for _, pass := range []struct {
		key   func(*RuleAction) string
		among []*RuleAction
	}{{whole, hidden}, {named, plain}, {named, hidden}, {located, plain}, {located, hidden}} {
		now := groupWebhooks(wanted, pass.key, func(i int) bool { return former[i] != nil })
		for key, group := range groupWebhooks(pass.among, pass.key, func(i int) bool { return taken[i] }) {
			if len(group) > len(now[key]) {
				continue
			}
			for n, i := range group {
				former[now[key][n]], taken[i] = plain[i].Webhook.End(), true
			}
		}
	}
	return former
}

// groupWebhooks returns the indexes of the webhooks that are not paired yet, by a key.
func groupWebhooks(actions []*RuleAction, key func(*RuleAction) string, isPaired func(int) bool) map[string][]int {
	groups := make(map[string][]int)
	for i, a := range actions {
		if a.Webhook != nil && !isPaired(i) {
			groups[key(a)] = append(groups[key(a)], i)
		}
	}
	return groups
}
