package cli

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// A tagged is a broker with an audit log in its directory, and with a user for each tag.
type tagged struct{ scenario }

func startWithTags(t *testing.T) *tagged {
	b := &tagged{scenario{dir: t.TempDir()}}
	var sections []string
	for name, tag := range map[string]string{"root": "administrator", "eye": "monitoring", "maker": "policymaker", "ann": "management"} {
		sections = append(sections, fmt.Sprintf(`"users": [{"name": %q, "password": "pw", "tags": %q}],
			"permissions": [{"user": %[1]q, "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]`, name, tag))
	}
	users, config := filepath.Join(b.dir, "users.json"), filepath.Join(b.dir, "turnstone.yaml")
	for path, text := range map[string]string{users: "{" + strings.Join(sections, ",") + "}", config: "definitions: " + users + "\naudit: {directory: " + b.dir + "/audit}"} {
		testfile.Write(t, path, text)
	}
	b.process = start(t, "--data", t.TempDir(), "--config", config, "--log-level", "debug", "--listen", anyHTTP, "--listen", "amqp://127.0.0.1:0")
	return b
}

// send makes a request to the admin API. The caller closes the body.
func (b *tagged) send(user, method, path, body string) *http.Response {
	r, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.address("http")+path, strings.NewReader(body))
	b.check(err)
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(user, "pw")
	response, err := http.DefaultClient.Do(r)
	b.check(err)
	return response
}

// expect makes a request, checks its status and a part of its body, and returns the body.
func (b *tagged) expect(user, method, path, body string, status int, part string) string {
	b.t.Helper()
	response := b.send(user, method, path, body)
	defer response.Body.Close()
	read, err := io.ReadAll(response.Body)
	b.check(err)
	text := string(read)
	if response.StatusCode != status || !strings.Contains(text, part) {
		b.t.Errorf("%s %s as %s: %d %s, want %d with %s", method, path, user, response.StatusCode, text, status, part)
	}
	return text
}

// The URIs name the test's own broker, which refuses the login.
func (b *tagged) shovel(source string) string {
	return `{"value": {"src-uri": "` + source + `", "src-queue": "q", "dest-uri": "amqp://far:s3cret@` + b.address("amqp") + `"}}`
}

func (b *tagged) upstream() string {
	return `{"value": {"uri": "amqp://far:s3cret@` + b.address("amqp") + `"}}`
}

func TestLinkSecretsAreHidden(t *testing.T) {
	b := startWithTags(t)
	watch := b.send("root", "GET", "/v1/watch?since=1", "")
	defer watch.Body.Close()
	b.expect("maker", "PUT", "/api/parameters/shovel/%2F/away", b.shovel("amqp://"), 201, "")
	b.expect("maker", "PUT", "/api/parameters/federation-upstream/%2F/up", b.upstream(), 201, "")
	b.expect("maker", "DELETE", "/api/shovels/vhost/%2F/away/restart", "", 204, "") // with hidden secrets, which stay
	shown := b.expect("root", "GET", "/api/federation-links", "", 200, "")
	for _, path := range []string{
		"/v1/list/links", "/v1/list/objects", "/v1/objects", "/api/parameters", "/api/parameters/shovel", "/api/parameters/shovel/%2F", "/api/shovels", "/api/shovels/vhost/%2F/away",
	} {
		shown += b.expect("root", "GET", path, "", 200, "away")
	}
	for _, user := range []string{"root", "maker", "eye"} {
		shown += b.expect(user, "GET", "/api/parameters/shovel/%2F/away", "", 200, "far:"+object.HiddenSecret+"@")
	}
	for _, user := range []string{"maker", "eye"} {
		shown += b.expect(user, "GET", "/v1/definitions", "", 403, "") + b.expect(user, "GET", "/api/definitions/%2F", "", 401, "")
	}
	for events := bufio.NewScanner(watch.Body); events.Scan(); {
		if shown += events.Text(); strings.Contains(events.Text(), `"up"`) {
			break
		}
	}
	shown += b.expect("root", "GET", "/api/definitions", "", 200, "turnstone_sealed")
	b.stop()
	files, err := filepath.Glob(filepath.Join(b.dir, "audit", "*"))
	b.check(err)
	var records []byte
	for _, file := range files {
		more, err := os.ReadFile(file)
		b.check(err)
		records = append(records, more...)
	}
	if shown += fmt.Sprint(b.past) + string(records); strings.Contains(shown, "s3cret") || !strings.Contains(string(records), "away") {
		t.Errorf("the password is shown, or the audit log lacks the link: %s", shown)
	}
}

func TestPolicymakerLinksActAsItself(t *testing.T) {
	b := startWithTags(t)
	const path = "/api/parameters/shovel/%2F/s"
	b.expect("ann", "PUT", path, b.shovel("amqp://"), 401, "Not policymaker")
	b.expect("maker", "PUT", path, b.shovel("amqp://root@"), 401, "cannot make a link that acts as")
	b.expect("maker", "POST", "/v1/apply", `{"changes": [{"kind": "Link", "vhost": "/", "name": "s", "spec": {"user": "root", "source": {"queue": "q"}}}]}`, 403, "acts as")
	b.expect("maker", "PUT", path, b.shovel("amqp://"), 201, "")
	b.expect("maker", "GET", path, "", 200, `"src-uri":"amqp://"`)
	b.expect("root", "GET", path, "", 200, `"src-uri":"amqp://maker@"`)
	b.expect("root", "PUT", path, b.shovel("amqp://ann@"), 204, "")
	b.expect("maker", "DELETE", "/api/shovels/vhost/%2F/s/restart", "", 401, "acts as")
}

func TestComponentsOfParameters(t *testing.T) {
	b := startWithTags(t)
	const shovel, upstream, set = "/api/parameters/shovel/%2F/", "/api/parameters/federation-upstream/%2F/", "/api/parameters/federation-upstream-set/%2F/east"
	b.expect("root", "PUT", shovel+"s", b.shovel("amqp://"), 201, "")
	b.expect("root", "PUT", upstream+"u", b.upstream(), 201, "")
	b.expect("root", "PUT", shovel+"u", b.shovel("amqp://"), 400, "different names")
	b.expect("root", "PUT", upstream+"s", b.upstream(), 400, "different names")
	b.expect("root", "PUT", "/api/parameters/shovel/none/s", b.shovel("amqp://"), 404, "vhost_not_found")
	for _, path := range []string{shovel + "u", upstream + "s", set} {
		b.expect("root", "GET", path, "", 404, "")
		b.expect("root", "DELETE", path, "", 404, "")
	}
	b.expect("root", "DELETE", "/api/shovels/vhost/%2F/u", "", 204, "") // and the upstream stays
	b.expect("root", "PUT", set, `{"value": [{"upstream": "s"}]}`, 400, "does not exist")
	b.expect("root", "PUT", set, `{"value": [{"upstream": "u"}]}`, 201, "")
	b.expect("root", "PUT", upstream+"u", b.upstream(), 204, "")
	b.expect("root", "GET", set, "", 200, `"value":[{"upstream":"u"}]`)
	for _, path := range []string{set, upstream + "u", "/api/shovels/vhost/%2F/s"} {
		b.expect("root", "DELETE", path, "", 204, "")
	}
	b.expect("root", "GET", "/api/parameters", "", 200, "[]")
}
