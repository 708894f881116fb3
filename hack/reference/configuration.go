package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Comments are the comments of struct fields, by type and field.
type comments map[string]map[string]string

// readComments reads the comments of all structs in some packages.
func readComments(dirs ...string) (comments, error) {
	all := comments{}
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
			if err != nil {
				return nil, err
			}
			ast.Inspect(f, all.add)
		}
	}
	return all, nil
}

func (c comments) add(n ast.Node) bool {
	t, ok := n.(*ast.TypeSpec)
	if !ok {
		return true
	}
	s, ok := t.Type.(*ast.StructType)
	if !ok {
		return true
	}
	c[t.Name.Name] = map[string]string{}
	for _, f := range s.Fields.List {
		text := f.Doc.Text()
		if text == "" {
			text = f.Comment.Text()
		}
		for _, name := range f.Names {
			c[t.Name.Name][name.Name] = strings.TrimSpace(text)
		}
	}
	return true
}

// A key is a setting of the broker's configuration file.
type key struct {
	name, text string
	standard   reflect.Value // the default
	choices    []string      // the list items of its comment, such as "ws, wss: WebSocket."
}

// keys returns a struct's own keys, followed by the keys of its nested structs.
func (c comments) keys(v reflect.Value, path string) ([]key, error) {
	var own, nested []key
	for f, fieldValue := range v.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Type.Kind() == reflect.Struct {
			more, err := c.keys(fieldValue, path+name+".")
			if err != nil {
				return nil, err
			}
			nested = append(nested, more...)
			continue
		}
		text := strings.Split(c[v.Type().Name()][f.Name], "\n  - ")
		if text[0] == "" {
			return nil, fmt.Errorf("%s.%s has no comment, which is its description in the reference", v.Type().Name(), f.Name)
		}
		own = append(own, key{path + name, describeKey(v.Type(), f, strings.TrimSuffix(text[0], ":")), fieldValue, text[1:]})
	}
	return append(own, nested...), nil
}

// section returns the heading under which a key is listed.
func (k key) section() string {
	if section, _, ok := strings.Cut(k.name, "."); ok {
		return section
	}
	return "General keys"
}

// configurationPage lists every key of the broker's configuration file.
func configurationPage(keys []key, broker kind) string {
	applies := map[string]string{}
	for _, k := range config.Keys() {
		applies[k.Name] = "at start"
		if k.Live {
			applies[k.Name] = "live"
		}
	}
	var b strings.Builder
	b.WriteString(generated + "# Configuration\n\nThis page lists the keys of the YAML file that `turnstone serve --config FILE` reads. `turnstone check-config FILE` tells whether a file is valid; a key that does not exist is an error. ")
	b.WriteString("The broker reads its file again when it changes, and on SIGHUP. Keys marked *live* take effect then, the others at the next start.\n\n")
	b.WriteString("On Kubernetes they are below `spec.configuration` of a [MessageBroker](messagebroker.md), under the name in the last column; `additional` takes the others as they are here.\n")
	configuration := broker.schema().Properties["spec"].Properties["configuration"]
	var choices string // the tables that follow the current one
	for i, k := range keys {
		if i == 0 || k.section() != keys[i-1].section() {
			fmt.Fprintf(&b, "%s\n## %s\n\n| key | default | applies | description | Kubernetes |\n|---|---|---|---|---|\n", choices, k.section())
			choices = ""
		}
		text := cell(k.text)
		if len(k.choices) > 0 {
			text += fmt.Sprintf(" See [the table](#%s).", strings.ToLower(strings.ReplaceAll(k.name, ".", "")))
			choices += choiceTable(k)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", k.name, value(k.standard), applies[k.name], text, fieldOf(configuration, k.name))
	}
	return b.String() + choices
}

func choiceTable(k key) string {
	text := fmt.Sprintf("\n### %s\n\n| value | meaning |\n|---|---|\n", k.name)
	for _, choice := range k.choices {
		values, meaning, _ := strings.Cut(choice, ": ")
		text += fmt.Sprintf("| `%s` | %s |\n", strings.ReplaceAll(values, ", ", "`, `"), cell(sentence(meaning)))
	}
	return text
}

// describeKey makes the description of a key of its field's comment: without the field's name, with which comments in Go begin, and with
// the keys of other fields of the struct in place of their names.
func describeKey(t reflect.Type, f reflect.StructField, text string) string {
	text = strings.TrimPrefix(text, f.Name+" ")
	for _, verb := range []string{"is ", "are "} {
		text = strings.TrimPrefix(text, verb)
	}
	for other := range t.Fields() {
		if strings.ToLower(other.Name[1:]) == other.Name[1:] || other.Type.Kind() == reflect.Struct {
			continue // it may be a word, or a name such as MQTT
		}
		key, _, _ := strings.Cut(other.Tag.Get("json"), ",")
		text = regexp.MustCompile(`\b`+other.Name+`\b`).ReplaceAllString(text, "`"+key+"`")
	}
	return sentence(text)
}

// value returns a default as YAML has it.
func value(v reflect.Value) string {
	if v.IsZero() && v.Kind() != reflect.Bool {
		return ""
	}
	text, err := json.Marshal(v.Interface())
	if err != nil {
		panic(err) // it is plain data
	}
	return cell("`" + strings.ReplaceAll(strings.Trim(string(text), `"`), `","`, `", "`) + "`")
}

// renamed are the fields of a MessageBroker that have another name than their key.
var renamed = map[string]string{
	"log.level": "logLevel", "tls.minVersion": "minTLSVersion", "tls.cipherSuites": "cipherSuites",
	"auth.pageLogin.clientSecretFile": "pageLogin.clientSecretRef",
}

// fieldOf returns the field below spec.configuration for a key.
func fieldOf(configuration apiextensionsv1.JSONSchemaProps, key string) string {
	if resource.DecidesKey(key) {
		return "set by the operator"
	}
	names := []string{key, strings.TrimPrefix(key, "auth."), key[strings.LastIndex(key, ".")+1:]}
	if name, ok := renamed[key]; ok {
		names = []string{name}
	}
	for _, name := range names {
		s, there := configuration, true
		for part := range strings.SplitSeq(name, ".") {
			if s, there = s.Properties[part]; !there {
				break
			}
		}
		if there {
			return "`" + name + "`"
		}
	}
	return "`additional`"
}
