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

// configurationPage lists every key of the broker's configuration file.
func configurationPage(c comments, broker kind) (string, error) {
	live := map[string]bool{}
	for _, k := range config.Keys() {
		live[k.Name] = k.Live
	}
	var b strings.Builder
	b.WriteString(generated + "# Configuration\n\nThe keys of the file that `turnstone serve --config FILE` reads, in YAML. `turnstone check-config FILE` tells whether a file is valid; a key that does not exist is an error. ")
	b.WriteString("The broker reads its file again when it changes, and on SIGHUP. Keys marked *live* take effect then, the others at the next start.\n\n")
	b.WriteString("On Kubernetes they are below `spec.configuration` of a [MessageBroker](messagebroker.md), under the name in the last column; `additional` takes the others as they are here.\n")
	configuration := broker.schema().Properties["spec"].Properties["configuration"]
	err := c.section(&b, reflect.ValueOf(config.Default()), "", func(key string) string { return fieldOf(configuration, key) }, live)
	return b.String(), err
}

// section writes the keys of a struct, then those of the structs in it under headings of their own.
func (c comments) section(b *strings.Builder, v reflect.Value, path string, field func(key string) string, live map[string]bool) error {
	const head = "\n| key | default | | | Kubernetes |\n|---|---|---|---|---|\n"
	t, begun := v.Type(), false
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if key := path + name; f.Type.Kind() != reflect.Struct {
			text := c[t.Name()][f.Name]
			if text == "" {
				return fmt.Errorf("%s.%s has no comment, which is its description in the reference", t.Name(), f.Name)
			}
			if !begun {
				b.WriteString(head)
				begun = true
			}
			when := ""
			if live[key] {
				when = "live"
			}
			fmt.Fprintf(b, "| `%s` | %s | %s | %s | %s |\n", key, value(v.Field(i)), when, cell(describeKey(t, f, text)), field(key))
		}
	}
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Type.Kind() != reflect.Struct {
			continue
		}
		if path == "" {
			fmt.Fprintf(b, "\n## %s\n", name)
		}
		if err := c.section(b, v.Field(i), path+name+".", field, live); err != nil {
			return err
		}
	}
	return nil
}

// describeKey makes the description of a key of its field's comment: without the field's name, with which comments in Go begin, and with
// the keys of other fields of the struct in place of their names.
func describeKey(t reflect.Type, f reflect.StructField, text string) string {
	text = strings.TrimPrefix(text, f.Name+" ")
	for _, verb := range []string{"is ", "are "} {
		text = strings.TrimPrefix(text, verb)
	}
	for other := range t.Fields() {
		if strings.ToLower(other.Name[1:]) == other.Name[1:] {
			continue // it may be a word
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
