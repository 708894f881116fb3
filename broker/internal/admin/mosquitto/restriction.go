package mosquitto

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// unapplied returns the options that restrict access in Mosquitto and have no counterpart, each with a remedy.
func (i *importer) unapplied() (out []client.Skipped) {
	add := func(applies bool, option, remedy string) {
		if applies {
			out = append(out, client.Skipped{What: i.name() + " " + option, Why: remedy})
		}
	}
	add(i.lostRestriction != "", i.lostRestriction, "use one password_file, one acl_file and one cafile for all listeners, with TLS in the broker itself")
	add(i.nameIsClientID, "use_username_as_clientid", "remove it, and write %u in place of %c in the acl_file")
	differ := func(files []directive) bool {
		return len(files) > 0 && (len(files) < len(i.listeners) || slices.ContainsFunc(files, func(d directive) bool { return d.value != files[0].value }))
	}
	add(i.perListener && (differ(i.passwordFiles) || differ(i.accessFiles)), "per_listener_settings", "give all listeners the same password_file and acl_file")
	return out
}

// WithoutValue returns the place and the option that an item of a report names, without the value, which may be a password.
func WithoutValue(what string) string {
	words := strings.Fields(what)
	return strings.Join(words[:min(len(words), 2)], " ")
}
