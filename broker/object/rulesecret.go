package object

import (
	"errors"
	"fmt"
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

// HideSecrets replaces the secrets of the rule's webhooks by HiddenSecret.
func (s *RuleSpec) HideSecrets() {
	s.ChangeWebhooks(func(_ int, e *LinkEnd) error { //nolint:errcheck // the change has no error
		e.hideSecrets()
		return nil
	})
}

// RestoreSecrets is LinkSpec.RestoreSecrets. A webhook gets the secrets of the stored one with the same URL: the first of the first, and so on.
func (s *RuleSpec) RestoreSecrets(stored RuleSpec) error {
	unused := stored.AllActions()
	return s.ChangeWebhooks(func(action int, e *LinkEnd) error {
		before := new(LinkEnd)
		if i := slices.IndexFunc(unused, func(a *RuleAction) bool { return a.Webhook != nil && a.Webhook.URL == e.URLs[0] }); i >= 0 {
			before, unused = unused[i].Webhook.End(), slices.Delete(unused, i, i+1)
		}
		if err := e.restoreSecrets(before, s.User == stored.User); err != nil {
			return fmt.Errorf("%s.%w", s.FieldOf(action), AsWebhookError(err))
		}
		return nil
	})
}
