import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { chromium } from "playwright-core";

const waitTimeout = 30_000;

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM,
  chromiumSandbox: process.getuid?.() !== 0, // Chromium has no sandbox for root
  args: ["--disable-gpu", "--disable-quic"],
});
after(() => browser.close());

/** A Tab is a browser tab with cookies of its own, and the steps that a user takes in it. */
export class Tab {
  /** Console errors, violations of the content security policy and foreign requests, of all tabs. */
  static problems = [];

  static async open(base, hash = "") {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    const report = (text) => Tab.problems.push(text);
    page.setDefaultTimeout(waitTimeout);
    page.on("pageerror", (error) => report(error.stack));
    page.on("dialog", (dialog) => report(`a script opened a dialog: ${dialog.message()}`));
    page.on(
      "request",
      (request) => [base.replace(/ui$/, ""), process.env.PROVIDER].some((own) => request.url().startsWith(own)) || report(`foreign request: ${request.url()}`),
    );
    page.on("console", (message) => {
      const refusal = /status of 4\d\d/.test(message.text()) && message.location().url.includes("/v1/"); // the page shows these
      if (message.type() === "error" && !refusal) report(`${message.text()} at ${message.location().url}`);
    });
    await page.goto(base + hash);
    return Object.assign(new Tab(), { page, main: page.locator("main"), dialog: page.locator("dialog") });
  }

  async logIn(user, password = "secret") {
    await this.fill({ User: user, Password: password });
    await this.page.keyboard.press("Enter");
  }

  /** go shows a view, and waits for its data. */
  async go(view, parameters = {}) {
    await this.page.evaluate(
      (hash) => {
        if (location.hash === hash) return;
        const changed = new Promise((resolve) =>
          addEventListener("hashchange", () => setTimeout(resolve), { once: true }),
        );
        location.hash = hash;
        return changed;
      },
      `#/${view}?${new URLSearchParams(parameters)}`,
    );
    await this.page.waitForFunction(() => document.querySelector(".heading") && !document.querySelector("[aria-busy]"));
  }

  button(name, within = this.main) {
    return within.getByRole("button", { name, exact: true });
  }

  row(text) {
    return this.main.locator("tbody tr", { hasText: text });
  }

  see(text, within = this.page) {
    return within.getByText(text).first().waitFor();
  }

  /** fill sets fields by their labels: true checks a box, and an array selects an option. */
  async fill(fields, within = this.main) {
    for (const [label, value] of Object.entries(fields)) {
      const field = within.getByLabel(label, { exact: value !== true });
      await (value === true ? field.check() : Array.isArray(value) ? field.selectOption(value) : field.fill(value));
    }
  }

  /** begin opens the dialog of an action, and fills it in. */
  async begin(action, fields = {}, within = this.main) {
    await this.button(action, within).click();
    await this.fill(fields, this.dialog);
  }

  submit() {
    return this.dialog.locator("[type=submit]").click();
  }

  /** confirm submits the open dialog, and waits until the action has succeeded. */
  async confirm() {
    await this.submit();
    await this.page.waitForFunction(
      () => !document.querySelector("dialog") || document.querySelector("dialog [role=alert]"),
    );
    assert.deepEqual(await this.dialog.getByRole("alert").allTextContents(), []);
  }

  async act(action, fields, within) {
    await this.begin(action, fields, within);
    await this.confirm();
  }

  async dismiss() {
    await this.page.keyboard.press("Escape");
    await this.dialog.waitFor({ state: "detached" });
  }
}

let shared;

/** scenario is a test in the administrator's tab, which is behind the proxy. No tab may report a problem. */
export function scenario(name, steps) {
  test(name, async (t) => {
    if (!shared) {
      shared = await Tab.open(process.env.PROXY);
      await shared.logIn("admin");
      await shared.see("No alarms");
    }
    await shared.go("overview");
    await steps(shared, t);
    assert.deepEqual(Tab.problems.splice(0), []);
  });
}

/** eventually waits until a condition of the broker holds. */
export async function eventually(condition) {
  for (const deadline = Date.now() + waitTimeout; !(await condition()); await pause(100)) {
    assert.ok(Date.now() < deadline, `never true: ${condition}`);
  }
}
