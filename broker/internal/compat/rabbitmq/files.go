package rabbitmq

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The variables that name files.
const (
	variableFile     = "RABBITMQ_CONFIG_FILE"
	variableFiles    = "RABBITMQ_CONFIG_FILES"
	variableAdvanced = "RABBITMQ_ADVANCED_CONFIG_FILE"
	variablePlugins  = "RABBITMQ_ENABLED_PLUGINS_FILE"
	variableShell    = "RABBITMQ_CONF_ENV_FILE"
)

// defaultFiles are the names in Source.Dir that apply without these variables.
var defaultFiles = map[string]string{
	variableFile: "rabbitmq", variableFiles: "conf.d", variableAdvanced: "advanced.config", variablePlugins: "enabled_plugins", variableShell: "rabbitmq-env.conf",
}

const prefix = "RABBITMQ_"

// HasExtension reports whether a file is named as a configuration is.
func HasExtension(path string) bool {
	return slices.Contains([]string{".conf", ".config"}, strings.ToLower(filepath.Ext(path)))
}

// File returns the source of a main file that was copied, with the other files of its directory.
func File(path string, variables map[string]string) Source {
	s := Source{Dir: filepath.Dir(path), Variables: make(map[string]string), Copied: true, Listeners: []string{"amqp://:5672", "http://:15672"}}
	maps.Copy(s.Variables, variables)
	s.Variables[variableFile] = path
	return s
}

// Exists reports whether a variable names a file, or the directory has one.
func (s Source) Exists() bool {
	for variable := range defaultFiles {
		if s.Variables[variable] != "" || len(s.paths(variable)) > 0 {
			return true
		}
	}
	return false
}

// path returns the value of a variable that names a file, or else its default; empty without both.
func (s Source) path(variable string) string {
	if named := s.Variables[variable]; named != "" || s.Dir == "" {
		return named
	}
	return filepath.Join(s.Dir, defaultFiles[variable])
}

// present reports whether a file exists, or may exist behind a directory that cannot be read.
func present(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// paths returns the files that exist for a variable, in the order in which they are read.
func (s Source) paths(variable string) []string {
	path := s.path(variable)
	switch {
	case path == "":
		return nil
	case variable == variableFiles:
		return additional(path)
	case variable == variableFile && !HasExtension(path):
		for _, extension := range []string{".config", ".conf"} { // RabbitMQ prefers the old format
			if present(path + extension) {
				return []string{path + extension}
			}
		}
		return nil
	case present(path):
		return []string{path}
	}
	return nil
}

// additional returns the files *.conf of a directory, or the files of a pattern.
func additional(path string) (paths []string) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrPermission) {
		return []string{path} // reading it fails
	}
	if err != nil {
		paths, _ = filepath.Glob(path) // a malformed pattern matches nothing
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".conf" && e.Name()[0] != '.' {
			paths = append(paths, filepath.Join(path, e.Name()))
		}
	}
	return paths
}

// read gathers the settings, in the order of their precedence.
func (i *importer) read() error {
	if err := i.readShell(); err != nil {
		return err
	}
	for _, variable := range []string{variableFile, variableFiles, variableAdvanced} {
		for _, path := range i.found(variable) {
			if err := i.readSettings(path, 0); err != nil {
				return err
			}
		}
	}
	for _, path := range i.found(variablePlugins) {
		names, err := readPlugins(path)
		if err != nil {
			return err
		}
		i.out.Files, i.plugins, i.listed = append(i.out.Files, path), names, path
	}
	return i.readVariables()
}

// found is paths that reports a variable without a file.
func (i *importer) found(variable string) []string {
	paths := i.paths(variable)
	if named := i.variable(variable); len(paths) == 0 && named != "" {
		i.out.Skip(variable, "there is no file for %s", named)
	}
	return paths
}

var shellAssignment = regexp.MustCompile(`^(?:export\s+)?(\w+)=(?:"([^"$` + "`" + `]*)"|'([^']*)'|([^\s"'$;` + "`" + `]*))\s*(#.*)?$`)

// readShell reads rabbitmq-env.conf, whose variables lack the prefix. The environment has precedence.
func (i *importer) readShell() error {
	i.unread = make(map[string]string)
	maps.Copy(i.unread, i.Variables)
	i.Variables = maps.Clone(i.unread)
	paths := i.found(variableShell)
	if len(paths) == 0 {
		return nil
	}
	path := paths[0]
	text, err := readText(path)
	if err != nil {
		return err
	}
	i.out.Files = append(i.out.Files, path)
	environment := maps.Clone(i.Variables)
	return eachLine(path, text, func(at, line string) error {
		m := shellAssignment.FindStringSubmatch(line)
		switch {
		case m != nil:
			name := prefix + strings.TrimPrefix(m[1], prefix)
			if strings.HasPrefix(name, prefix+"DEFAULT_") {
				return errors.New("the first user is not read from this file: set the variable in the environment")
			}
			i.Variables[name] = cmp.Or(environment[name], m[2]+m[3]+m[4])
			i.unread[name] = i.Variables[name]
		case restrictingVariable.MatchString(line):
			return errors.New("the line needs a shell, and may restrict access: write NAME=VALUE with a plain value")
		default:
			i.out.Skip(at, "the line needs a shell")
		}
		return nil
	})
}

var restrictingVariable = regexp.MustCompile(`NODE_IP_ADDRESS|NODE_PORT|_FILES?=|_ARGS|^(\.|source)\s`)

// variable returns the value of a variable, which then counts as read.
func (i *importer) variable(name string) string {
	delete(i.unread, name)
	return i.Variables[name]
}

// readVariables converts variables to settings, and reports the others.
func (i *importer) readVariables() error {
	for _, name := range []string{"SERVER_ERL_ARGS", "SERVER_ADDITIONAL_ERL_ARGS", "SERVER_START_ARGS"} {
		if err := i.readArguments(prefix + name); err != nil {
			return err
		}
	}
	if names := i.variable(prefix + "ENABLED_PLUGINS"); names != "" {
		i.plugins, i.listed = strings.Fields(strings.ReplaceAll(names, ",", " ")), prefix+"ENABLED_PLUGINS"
	}
	if host, port := i.variable(prefix+"NODE_IP_ADDRESS"), i.variable(prefix+"NODE_PORT"); host+port != "" && !i.settings.has("listeners.tcp") {
		i.settings.put(prefix+"NODE_IP_ADDRESS, _PORT", "listeners.tcp.default", net.JoinHostPort(host, cmp.Or(port, "5672")))
	} else if host+port != "" {
		i.out.Skip(prefix+"NODE_IP_ADDRESS, _PORT", "listeners.tcp has precedence")
	}
	i.readTLSVariables()
	for _, name := range slices.Sorted(maps.Keys(i.unread)) {
		switch short, ours := strings.CutPrefix(name, prefix); {
		case !ours || slices.Contains([]string{"DEFAULT_USER", "DEFAULT_PASS", "DEFAULT_PASS_FILE", "DEFAULT_VHOST"}, short): // see Source.First
		case strings.Contains(short, "SSL_"):
			i.refuse(name, "write the setting into rabbitmq.conf")
		default:
			i.out.Skip(name, "the variable has no counterpart")
		}
	}
	return nil
}

// readTLSVariables reads the variables of images before RabbitMQ 3.9, which Testcontainers for Java sets.
func (i *importer) readTLSVariables() {
	for _, option := range []string{"certfile", "keyfile", "cacertfile", "verify", "fail_if_no_peer_cert", "depth"} {
		name := prefix + "SSL_" + strings.ToUpper(option)
		value := i.variable(name)
		if value == "" {
			continue
		}
		i.settings.put(name, "ssl_options."+option, value)
		if !i.settings.has("listeners.ssl") {
			i.settings.put(name, "listeners.ssl.default", "5671")
		}
		if !i.settings.has("ssl_options.verify") {
			i.settings.put(name, "ssl_options.verify", verifyPeer)
		}
	}
}
