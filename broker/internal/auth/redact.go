package auth

import (
	"errors"
	"regexp"
	"strings"
)

// plainName matches the names that no login source escapes in its reasons.
var plainName = regexp.MustCompile(`^\w([\w.@-]*\w)?$`)

// minSecretBytes is the length from which a name is masked also inside a word, where a prefix of its source has put it.
const minSecretBytes = 6

// Redact returns the User, VirtualHost and ClientID of a refused login, and its Reason, with a mask in the place of possible secrets.
// Clients send passwords and tokens as their user name, by mistake or by design. So a name is a possible secret unless it is an internal
// user or a source has verified it.
func (a *Authority) Redact(sent Credentials, err error, mask string) (shown Credentials, reason string) {
	shown, reason = Credentials{User: a.claimedName(sent), VirtualHost: sent.VirtualHost, ClientID: sent.ClientID}, Reason(err)
	u, _ := a.find(sent.User)
	isSecret := u == nil && sent.User != "" && (sent.User == sent.Password || !a.config().Audit.UnknownNames)
	if id := sent.ClientID; id != "" && (id == sent.Password || isSecret && strings.Contains(id, sent.User)) {
		shown.ClientID = mask
	}
	if d, ok := errors.AsType[*Denied](err); ok {
		shown.User = d.User
		return shown, reason
	}
	if !isSecret {
		return shown, reason
	}
	if !sent.showsCertificate() {
		shown.User = mask
	}
	shown.VirtualHost = ""         // MQTT takes it from the name
	if errors.Is(err, ErrBanned) { // an administrator has written that reason
		return shown, reason
	}
	if masked, ok := maskName(reason, sent.User, mask); ok {
		return shown, masked
	}
	return shown, err.Error() // the text for the peer, which never has the name
}

// maskName replaces a name in a text. It returns false if the text may have the name cut off or escaped.
func maskName(text, name, mask string) (string, bool) {
	if len(name) > maxLogged || !plainName.MatchString(name) {
		return "", false
	}
	pattern := regexp.QuoteMeta(name)
	if len(name) < minSecretBytes {
		pattern = `\b` + pattern + `\b`
	}
	return regexp.MustCompile(`(?i)`+pattern).ReplaceAllLiteralString(text, mask), true
}
