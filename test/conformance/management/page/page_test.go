// Package page_test runs the web page in Chromium against the broker's program. The scenarios are in the folder browser.
package page_test

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var (
	screenshots = flag.String("page.screenshots", "", "write a picture of each view into this folder, an absolute path outside the repository")
	only        = flag.String("page.only", "", "run only the scenarios whose names match this regular expression")
)

// prefix is the path behind which the proxy serves the broker.
const prefix = "/tools/broker"

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestPage(t *testing.T) {
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed: hack/test installs it")
	}
	if _, err := os.Stat("browser/node_modules"); err != nil {
		t.Skip("playwright-core is not installed: run npm ci in the folder browser")
	}
	issuer, config := startProvider(t)
	broker := process.Start(t, []string{"amqp", "mqtt", "http"}, "--config", config)
	declare(broker)
	startAMQP(broker)
	startMQTT(broker)

	direct := &url.URL{Scheme: "http", Host: broker.Address("http")}
	proxy := httptest.NewServer(http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(direct)))
	defer proxy.Close()

	node := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", "--test-name-pattern="+*only+".*", "browser/main.js")
	node.Env = append(os.Environ(), "CHROMIUM="+chromium, "BROKER="+direct.String()+"/", "PROXY="+proxy.URL+prefix+"/", "PROVIDER="+issuer, "SCREENSHOTS="+*screenshots)
	if testing.Short() {
		node.Env = append(node.Env, "SHORT=1")
	}
	out, err := node.CombinedOutput()
	t.Logf("%s", out)
	process.Check(t, err)
}
