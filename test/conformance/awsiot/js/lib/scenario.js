// The list of scenarios, and their ways to wait and to compare.
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";

const waitTimeout = 20_000;
const pollInterval = 50;

export const scenarios = [];
export const scenario = (name, body) => scenarios.push({ name, body });

let names = 0;

// Returns a name that no other scenario has. No name is the beginning of another, and they sort by age.
export const unique = (prefix) => `${prefix}-${String(++names).padStart(4, "0")}`;

class Timeout extends Error {}

// Returns the result of a promise, unless it takes too long. The function describe says what was awaited.
export async function soon(promise, describe) {
  let timer;
  const error = new Timeout(); // made here for the sake of its stack
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(Object.assign(error, { message: `waited in vain for ${describe()}` })), waitTimeout);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

// Repeats a check until it passes. It is for the states that AWS, too, reaches only some time after a response.
export async function eventually(check) {
  for (const end = Date.now() + waitTimeout; ; await delay(pollInterval)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

// Checks that the broker refuses an attempt to connect. Silence is no refusal.
export const refused = (attempt) => assert.rejects(attempt, (error) => !(error instanceof Timeout || error instanceof TypeError));

// An Inbox keeps what has arrived until a scenario takes it.
export class Inbox {
  items = [];
  #onPut = [];

  put = (item) => {
    this.items.push(item);
    for (const wake of this.#onPut.splice(0)) wake();
  };

  // Removes and returns the oldest item that matches.
  take(what = "an event", matches = () => true) {
    const found = async () => {
      while (!this.items.some(matches)) await new Promise((resolve) => this.#onPut.push(resolve));
      return this.items.splice(this.items.findIndex(matches), 1)[0];
    };
    return soon(found(), () => `${what}; other items: ${JSON.stringify(this.items)}`);
  }
}

const near = (value, expected) => Number.isInteger(value) && Math.abs(value - expected) < expected / 1e6; // about half an hour

// Stand-ins for values that differ from run to run. Each is a predicate.
export const seconds = (value) => near(value, Date.now() / 1000);
export const milliseconds = (value) => near(value, Date.now());
export const date = (value) => value instanceof Date && milliseconds(value.getTime());
export const text = (value) => typeof value === "string" && value !== "";
export const anything = () => true;
export const containing = (part) => (value) => text(value) && value.includes(part);

// Returns an expectation in which actual values have replaced the predicates that they satisfy.
function resolved(actual, expected) {
  if (typeof expected === "function") return expected(actual) ? actual : expected;
  if (Array.isArray(expected)) return expected.map((item, i) => resolved(actual?.[i], item));
  if (expected?.constructor !== Object) return expected;
  return Object.fromEntries(Object.entries(expected).map(([key, value]) => [key, resolved(actual?.[key], value)]));
}

// Checks that a value equals an expectation, which may have predicates at any depth.
export const is = (actual, expected) => assert.deepEqual(actual, resolved(actual, expected));

// Checks some fields of an object.
export const has = (actual, expected) => is(Object.fromEntries(Object.keys(expected).map((key) => [key, actual[key]])), expected);

// Checks that a request of an HTTP client fails with a status, and perhaps with an exception's name and a part of its message.
export async function fails(request, status, name = anything, message = text) {
  const error = await request.then((response) => assert.fail(`expected status ${status}, got ${JSON.stringify(response)}`), (e) => e);
  if (!error.$metadata?.httpStatusCode) throw error;
  is({ status: error.$metadata.httpStatusCode, name: error.name, message: error.message }, { status, name, message });
}

export const invalid = (request, message) => fails(request, 400, "InvalidRequestException", message);
export const forbidden = (request) => fails(request, 403, "ForbiddenException");
export const missing = (request) => fails(request, 404, "ResourceNotFoundException");
export const exists = (request) => fails(request, 409, "ResourceAlreadyExistsException");

// Returns all items of a list, and checks the size of its pages. The function request takes the token of the previous page.
export async function paged(request, field, size, tokenField = "nextToken") {
  const all = [];
  let token;
  do {
    const page = await request(token);
    assert.ok(page[field].length <= size, `a page has ${page[field].length} items`);
    all.push(...page[field]);
    token = page[tokenField];
  } while (token);
  return all;
}
