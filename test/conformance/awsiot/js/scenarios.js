// Runs the scenarios side by side against an empty fleet. An argument selects scenarios by a regular expression.
import { describe, test } from "node:test";
import { scenarios } from "./lib/scenario.js";
import "./shadows.js";
import "./signatures.js";
import "./messages.js";
import "./presence.js";
import "./registry.js";
import "./certificates.js";
import "./policies.js";
import "./jobs.js";
import "./provisioning.js";
import "./rules.js";

const selected = new RegExp(process.argv[2] ?? "");

describe("AWS IoT Core", { concurrency: 12 }, () => {
  for (const { name, body } of scenarios) {
    if (selected.test(name)) test(name, { timeout: 90_000 }, body);
  }
});
