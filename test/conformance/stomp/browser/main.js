// Runs scenarios.js or workload.js in Chromium, with the input and output that package scenario describes.
// Usage: main.js CHROMIUM scenarios|workload
import { once } from "node:events";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const [executablePath, program] = process.argv.slice(2);

// As in most applications, the page has another origin than the broker.
const server = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<!doctype html>"));
await once(server.listen(0, "127.0.0.1"), "listening");

const browser = await chromium.launch({
  executablePath,
  chromiumSandbox: process.getuid?.() !== 0, // Chromium has no sandbox for root
  args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
const page = await browser.newPage();
page.on("pageerror", (error) => console.error(error));
await page.goto(`http://127.0.0.1:${server.address().port}/`);
await page.exposeFunction("say", (line) => console.log(line));
await page.evaluate((settings) => Object.assign(globalThis, settings), { brokerURL: `ws://${process.env.STOMPWS}/ws`, short: !!process.env.SHORT });
for (const file of ["node_modules/@stomp/stompjs/bundles/stomp.umd.js", `${program}.js`]) {
  await page.addScriptTag({ path: new URL(file, import.meta.url).pathname });
}
const runs = [];
for await (const line of createInterface({ input: process.stdin })) runs.push(page.evaluate((name) => globalThis.run(name), line));
await Promise.all(runs);
await browser.close();
server.close();
