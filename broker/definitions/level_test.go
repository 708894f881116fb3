package definitions

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

func TestOmitLabelsKeepsTheVirtualHost(t *testing.T) {
	i, err := Import([]byte(`{"vhosts": [{"name": "v", "tags": ["a"]}], "global_parameters": [{"name": "p", "value": 1}],
		"queues": [{"vhost": "v", "name": "q", "durable": true}]}`), "")
	if err != nil {
		t.Fatal(err)
	}
	i.OmitLabels()
	if len(i.Objects) != 2 || len(i.At) != 2 || len(i.Skipped) != 2 {
		t.Fatalf("got %v, and skipped %v", i.At, i.Skipped)
	}
	for _, o := range i.Objects {
		if level, part := catalog.LevelOf(&o); level != feature.Base {
			t.Errorf("%s still has %s", o.Key, part)
		}
	}
}
