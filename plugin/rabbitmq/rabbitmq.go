// Package rabbitmq translates the topology of a RabbitMQ into our Kubernetes objects: definitions.json, which
// package broker/definitions reads, and the resources of RabbitMQ's messaging topology operator. Skipped parts are
// reported with the reason. It has no I/O.
package rabbitmq

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/textfile"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// Result is the translation of files.
type Result struct {
	Objects []v1.Topology
	Skipped []admin.Skipped // parts that were not translated, or need a check
}

func (r *Result) skip(subject, format string, args ...any) {
	r.Skipped = append(r.Skipped, admin.Skipped{What: subject, Why: fmt.Sprintf(format, args...)})
}

// firstKey matches the beginning of an object in JSON or YAML.
var firstKey = regexp.MustCompile(`^\s*\{|(?m:^\w+:)`)

// IsDefinitions reports whether a file has RabbitMQ's definitions, as JSON or YAML, rather than Kubernetes objects.
func IsDefinitions(file []byte) bool {
	text, err := textfile.JSON(file)
	var sections map[string]json.RawMessage
	if err != nil || json.Unmarshal(text, &sections) != nil {
		if text, err = textfile.Decode(file); err != nil {
			return false
		}
		return firstKey.Match(text) && !strings.Contains(string(text), "apiVersion")
	}
	_, version := sections["apiVersion"]
	return !version
}

// Definitions translates definitions.json, of one virtual host if it is named.
func Definitions(file []byte, vhost string, t manifest.Target) (Result, error) {
	imported, err := definitions.Import(file, vhost)
	if err != nil {
		return Result{}, err
	}
	r := Result{Skipped: append(imported.Translated, imported.Skipped...)}
	sources := make([]manifest.Source, len(imported.Objects))
	for i, o := range imported.Objects {
		sources[i] = manifest.Source{Object: o, At: imported.At[i]}
		r.password(sources[i])
	}
	made, skipped := manifest.Export(append(sources, linkUser(imported.Objects)...), t)
	r.Objects, r.Skipped = made, append(r.Skipped, skipped...)
	return r, nil
}

// password reports that a user has no password.
func (r *Result) password(s manifest.Source) {
	if s.Kind != object.KindUser {
		return
	}
	spec, err := object.Decode[object.UserSpec](s.Object)
	if err == nil && (spec.PasswordHash != "" || spec.Password != "") {
		r.skip(s.At+" password", "passwords and hashes are not written into manifests: the operator makes a new one, or set spec.passwordSecretRef; to keep the hash, import the file with turnstone definitions import instead")
	}
}
