package mosquitto

import (
	"fmt"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto/dynsec"
)

// dynamicSecurity imports the plug-in for dynamic security, if it alone decides about access.
func (i *importer) dynamicSecurity() error {
	if len(i.securityPlugins) == 0 {
		return nil
	}
	others := len(i.passwordFiles)+len(i.accessFiles)+len(i.clientIDPrefixes) > 0 || i.lostTopicRules != "" || i.nameIsClientID
	if plugin := i.securityPlugins[0]; others || len(i.securityFiles) == 0 || differ(i.securityFiles) {
		i.lostRestriction, i.lostTopicRules = plugin.name, plugin.name
		i.out.Skip(plugin.String(), "its users and rights are imported only with one plugin_opt_config_file, and without password_file, acl_file, "+
			"clientid_prefixes, use_username_as_clientid, mount_point and other plug-ins")
		return nil
	}
	d := i.securityFiles[0]
	path, err := foreign.Locate(i.path, d.value)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err == nil {
		i.out.Dynamic, err = dynsec.ReadFile(path)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", d, err)
	}
	mqtt := &i.out.Config.MQTT
	mqtt.DynamicSecurity, mqtt.DynamicSecurityFile, mqtt.Publish = true, path, config.PublishDrop
	i.out.Translate(d.String(), "the file is imported once, for all listeners; from then on the broker keeps the users and roles in its own data")
	return nil
}
