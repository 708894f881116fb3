package definitions

import (
	"strings"
	"testing"
)

func TestDefinitionsAreReadAsSpecs(t *testing.T) {
	i := mustImport(t, []byte("queues:\n- {name: 01234, vhost: /, arguments: {x-message-ttl: 30s, country: NO}}\n"), "")
	const want = `01234 {"durable":true,"arguments":{"country":"NO","x-message-ttl":30000}}`
	if o := i.Objects[len(i.Objects)-1]; o.Name+" "+string(o.Spec) != want {
		t.Errorf("got %s %s", o.Name, o.Spec)
	}
	for file, want := range map[string]string{
		"queues:\n- name: a\n- name: [b]":                   "line 3: queues[1].name: want text",
		"{\"queues\": [{\"name\": \"a\"},\n{\"name\": 1}]}": "line 2: queues[1]: name: want a text",
	} {
		if _, err := Import([]byte(file), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", file, err)
		}
	}
}
