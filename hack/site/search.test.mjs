// Checks that the search of the built site finds the pages of common tasks. Run hack/docs first.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

// One of the first three results of each query must begin with its page.
const pagesByQuery = {
  "install service": "start/install.html#install-a-systemd-service",
  systemd: "start/install.html",
  docker: "start/install.html",
  JWT: "security/jwt.html",
  "JWT login": "security/jwt.html",
  oauth2: "security/jwt.html",
  OIDC: "security/jwt.html",
  "mutual TLS": "security/tls.html",
  "dead letter replay": "messaging/dead-letters.html#replay-dead-letters",
  "dead letter queue": "messaging/dead-letters.html",
  "queue grows": "operate/troubleshooting.html",
  "messages piling up": "operate/troubleshooting.html",
  "three nodes": "operate/clusters.html",
  "cluster setup": "operate/clusters.html",
  "high availability": "operate/clusters.html",
  upgrade: "operate/upgrade.html",
  shovel: "messaging/links.html",
  shadow: "messaging/devices.html",
};

// The site's own scripts run as they do in a browser, where window is the global object.
const window = { search: {} };
window.window = window;
for (const script of globSync(`${import.meta.dirname}/../../.build/site/{elasticlunr,searchindex}-*.js`)) {
  runInNewContext(readFileSync(script, "utf8"), window);
}
const index = window.elasticlunr.Index.load(window.search.index);

for (const [query, page] of Object.entries(pagesByQuery)) {
  test(query, () => {
    const results = index.search(query, window.search.search_options).slice(0, 3);
    const addresses = results.map((result) => window.search.doc_urls[result.ref]);
    assert.ok(
      addresses.some((address) => address.startsWith(page)),
      `the first results are ${addresses.join(", ")}`,
    );
  });
}
