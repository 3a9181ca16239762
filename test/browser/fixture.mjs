// The browser and the outbox of a test file. admin/browser_test.go serves the outbox.
import assert from "node:assert/strict";
import { after, afterEach } from "node:test";
import { setTimeout } from "node:timers/promises";
import { launch } from "./chromium.mjs";

/** @import { BrowserContextOptions, Page } from "playwright-core" */

const TIMEOUT_MS = 90_000;

export const base = process.env.CONSOLE_URL ?? assert.fail("run make test-browser");

const browser = await launch();
after(() => browser.close());

/** @type {string[]} */
const errors = [];
afterEach(() => assert.deepEqual(errors.splice(0), [], "errors in the browser"));

/**
 * Opens the sign-in page in a new browser context. Script errors, CSP violations, failed
 * requests and requests outside the console fail the current test.
 * @param {BrowserContextOptions} [options]
 */
export async function newPage(options) {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("dialog", (dialog) => {
    errors.push(`dialog: ${dialog.message()}`);
    return dialog.dismiss();
  });
  /** @type {Set<string>} */
  const documents = new Set();
  page.on("request", (request) => {
    if (request.isNavigationRequest()) documents.add(request.url());
    if (!request.url().startsWith(`${base}/`)) errors.push(`request to ${request.url()}`);
  });
  page.on("console", (message) => {
    // Tests check the status of a document themselves.
    const status = message.text().startsWith("Failed to load resource") && documents.has(message.location().url);
    if (!status && ["error", "warning"].includes(message.type())) errors.push(`${page.url()}: ${message.text()}`);
  });
  await visit(page, "/permissions");
  return page;
}

/**
 * @param {Page} page the sign-in page
 * @param {"viewer" | "operator" | "approver" | "admin"} role
 */
export async function signIn(page, role) {
  await page.getByLabel("Access token").fill(role);
  await follow(page, "Sign in with a token");
  return page;
}

/** @param {Page} page @param {string} path */
export async function visit(page, path, status = 200) {
  assert.equal((await page.goto(base + path))?.status(), status, path);
}

/** @param {Pick<Page, "getByRole">} scope @param {string} name */
export function button(scope, name) {
  return scope.getByRole("button", { name, exact: true });
}

/**
 * Clicks a link or button, and waits for the next page.
 * @param {Page} page
 * @param {string} name
 * @param {Pick<Page, "getByRole">} scope
 */
export async function follow(page, name, scope = page) {
  const target = button(scope, name).or(scope.getByRole("link", { name, exact: true }));
  await Promise.all([page.waitForEvent("load"), target.first().click()]);
}

/** @param {Page} page @param {string | RegExp} text */
export function see(page, text) {
  return page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();
}

/** @param {string} path @param {string} [body] */
export async function control(path, body) {
  const response = await fetch(process.env.CONTROL_URL + path, { method: "POST", body });
  const text = await response.text();
  assert.ok(response.ok, text);
  return text;
}

/**
 * Runs a statement in a source of the deployment, and returns the first value of its result.
 * @param {"shop" | "websites"} source
 * @param {string} statement
 */
export function sql(source, statement) {
  return control(`/sql/${source}`, statement);
}

/**
 * Waits for a condition.
 * @param {() => Promise<boolean>} done
 */
export async function until(done) {
  for (const signal = AbortSignal.timeout(TIMEOUT_MS); !(await done()); ) await setTimeout(100, null, { signal });
}

/**
 * Reloads a page until it has a text. Only the content of a page is live, and some pages are not.
 * @param {Page} page
 * @param {string} path
 * @param {string | RegExp} text
 */
export function visitUntil(page, path, text) {
  return until(async () => {
    await visit(page, path);
    return (await page.locator("main").getByText(text).count()) > 0;
  });
}

/**
 * @param {"events" | "operations"} name
 * @param {Record<string, string>} query
 * @returns {Promise<{row: string, key: string}[]>}
 */
export async function list(name, query = {}) {
  const response = await fetch(`${base}/api/v1/${name}?${new URLSearchParams(query)}`, { headers: { Authorization: "Bearer viewer" } });
  assert.equal(response.status, 200);
  return (await response.json())[name] ?? [];
}

/**
 * Commits events, and waits until the destination has rejected those with an error.
 * @param {...{key: string, error?: string, payload?: string | Buffer, type?: string}} events
 */
export async function enqueue(...events) {
  const rows = events.map(({ key, error, payload = "{}", type = "OrderPlaced" }) => ({
    AggregateType: "order",
    AggregateID: key,
    Type: type,
    Headers: { error },
    Payload: Buffer.from(payload).toString("base64"),
    ContentType: typeof payload === "string" ? "application/json" : "application/octet-stream",
  }));
  await control("/events", JSON.stringify(rows));
  await until(async () => {
    const failed = await list("events", { where: "state:failed" });
    return events.every(({ key, error }) => !error || failed.some((event) => event.key === key));
  });
}
