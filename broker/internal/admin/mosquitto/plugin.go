package mosquitto

import "strings"

// pluginOption reads an option of a plug-in; false for other options. From 2.1 on, Mosquitto has plug-ins that read password and
// ACL files: these files are imported.
func (i *importer) pluginOption(d directive) bool {
	switch d.name {
	case "plugin", "global_plugin", "auth_plugin", "plugin_load":
		i.filePlugin = strings.Contains(d.value, "mosquitto_password_file.") || strings.Contains(d.value, "mosquitto_acl_file.")
		if !i.filePlugin {
			i.lostRestriction, i.lostTopicRules = d.name, d.name
			i.skip(d.String(), "there are no plug-ins: users and rights that come from it are not imported")
		}
	case "plugin_use":
		if len(i.accessFiles) > 0 || len(i.passwordFiles) > 1 {
			i.lostRestriction = d.name
		}
		i.skip(d.String(), "users and their rights are the same on all listeners")
	case "plugin_opt_password_file":
		if i.filePlugin {
			i.passwordFiles = append(i.passwordFiles, d)
		}
	case "plugin_opt_acl_file":
		if i.filePlugin {
			i.accessFiles = append(i.accessFiles, d)
		}
	default:
		return false
	}
	return true
}
