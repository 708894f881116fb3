package management

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// get sends a request for any path, without a password.
func (b broker) get(path string) response {
	b.Helper()
	r := web.Call(b, http.MethodGet, b.url()+path, "")
	return response{r.Status, r.Header, r.Body}
}

// command runs a command of the broker's program as the administrator, and returns its output.
func (b broker) command(args ...string) (string, error) {
	out, err := process.Command(append(args, "--url", b.url(), "--user", "admin:"+password)...).CombinedOutput()
	return string(out), err
}

func TestChallengeHasTheRealmOfRabbitMQ(t *testing.T) {
	t.Parallel()
	b := start(t)
	for _, path := range []string{"/api/overview", "/api/definitions", "/api/definitions/%2F"} {
		equal(t, path, b.get(path).header.Get("WWW-Authenticate"), `Basic realm="RabbitMQ Management"`)
	}
	equal(t, "/v1", b.get("/v1/status").header.Get("WWW-Authenticate"), `Basic realm="turnstone", charset="UTF-8"`)
}

func TestDownloadOfRabbitmqadminSaysWhereItIs(t *testing.T) {
	t.Parallel()
	b := start(t)
	for _, path := range []string{"/cli", "/cli/", "/cli/rabbitmqadmin"} {
		if r := b.get(path); r.status != http.StatusNotFound || !strings.Contains(r.body, "https://") {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}

func TestNodeAnswersToTheNameOfRabbitMQ(t *testing.T) {
	t.Parallel()
	b := start(t)
	var overview struct{ Node string }
	process.Check(t, json.Unmarshal([]byte(b.expect(200, "GET", "overview", "").body), &overview))
	_, host, _ := strings.Cut(overview.Node, "@")
	b.expect(200, "GET", "nodes/rabbit@"+host, "")
}

func TestIncompleteImportFails(t *testing.T) {
	t.Parallel()
	b := start(t)
	const definitions = `{"queues":[{"vhost":"/","name":"good"},{"vhost":"none","name":"bad"}]}`
	for path, status := range map[string]int{"/api/definitions": 400, "/v1/definitions?strict=true": 422, "/v1/definitions": 200} {
		r := process.Must(http.NewRequestWithContext(b.Soon(), http.MethodPost, b.url()+path, strings.NewReader(definitions)))
		r.SetBasicAuth("admin", password)
		r.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(r)
		process.Check(t, err)
		process.Check(t, answer.Body.Close())
		equal(t, path, answer.StatusCode, status)
	}
	file := filepath.Join(t.TempDir(), "definitions.json")
	process.Check(t, os.WriteFile(file, []byte(definitions), 0o600))
	if out, err := b.command("definitions", "import", file); err == nil || !strings.Contains(out, "incomplete") {
		t.Errorf("the command gives %v: %s", err, out)
	}
}

// storeWithoutEffect stores each kind of setting that has no effect.
func (b broker) storeWithoutEffect() {
	b.Helper()
	for _, line := range []string{
		`admin PUT users/own 201 {"password_hash":"","tags":"team,impersonator"}`,
		`admin PUT vhosts/v 201 {"tags":"eu","tracing":true}`,
		`admin PUT topic-permissions/v/own 201 {"exchange":"amq.topic","write":"^a","read":""}`,
		`admin PUT policies/v/p 201 {"pattern":"","definition":{"ha-mode":"all","target-group-size":3}}`,
		`admin PUT operator-policies/v/o 201 {"pattern":"","definition":{"overflow":"reject-publish"}}`,
		`admin PUT global-parameters/site 201 {"value":[1,"a"]}`,
		`admin PUT cluster-name 204 {"name":"plant"}`,
	} {
		b.replay(line)
	}
}

func TestSettingsWithoutEffectLast(t *testing.T) {
	t.Parallel()
	b := start(t)
	b.storeWithoutEffect()
	exported := b.expect(200, "GET", "definitions", "").body
	for _, part := range []string{`"team"`, `"eu"`, `"tracing": true`, `"^a"`, `"ha-mode"`, `"reject-publish"`, `"site"`, `"plant"`} {
		if !strings.Contains(exported, part) {
			t.Errorf("the export lacks %s", part)
		}
	}
	b.Restart()
	equal(t, "after a crash", b.expect(200, "GET", "definitions", "").body, exported)

	imported := start(t)
	imported.expect(200, "POST", "definitions", exported)
	equal(t, "after an import", imported.expect(200, "GET", "definitions", "").body, exported)

	archive, data := filepath.Join(t.TempDir(), "backup.tar.zst"), filepath.Join(t.TempDir(), "data")
	if out, err := b.command("backup", archive); err != nil {
		t.Fatalf("backup: %v: %s", err, out)
	}
	if out, err := process.Command("restore", "--data", data, archive).CombinedOutput(); err != nil {
		t.Fatalf("restore: %v: %s", err, out)
	}
	restored := broker{process.Start(t, []string{"http"}, "--data", data)}
	equal(t, "after a restore", restored.expect(200, "GET", "definitions", "").body, exported)
}
