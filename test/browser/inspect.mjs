// Checks a page at desktop and phone width, and in both themes. SCREENSHOTS names a directory for pictures.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** @import { Page } from "playwright-core" */

const axeSource = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const full = Boolean(process.env.OUTRIDER_TEST_FULL || process.env.SCREENSHOTS);

export const desktop = { width: 1280, height: 860 };
export const phone = { width: 375, height: 860 };

/** @param {Page} page @param {import("axe-core").RunOptions} options */
function seriousFindings(page, options) {
  return page.evaluate(async (options) => {
    /** @type {typeof import("axe-core")} */
    const axe = Reflect.get(window, "axe");
    const { violations } = await axe.run({ ...options, preload: false, resultTypes: ["violations"] });
    return violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`));
  }, options);
}

/** @param {Page} page @param {string} name */
export async function capture(page, name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}.png` });
}

/**
 * Fails if a page has a serious fault of accessibility, or is wider than a phone.
 * @param {Page} page
 * @param {string} name of the pictures
 * @param {boolean} dark whether the short form also checks the dark theme
 */
export async function inspectPage(page, name, dark = false) {
  await page.evaluate(axeSource);
  const findings = await seriousFindings(page, {});
  await capture(page, `light-${name}`);
  if (full || dark) {
    await page.emulateMedia({ colorScheme: "dark" });
    findings.push(...(await seriousFindings(page, { runOnly: ["color-contrast", "link-in-text-block"] })));
    await capture(page, `dark-${name}`);
    await page.emulateMedia({ colorScheme: "light" });
  }
  await page.setViewportSize(phone);
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) findings.push("wider than a phone");
  await capture(page, `phone-${name}`);
  await page.setViewportSize(desktop);
  assert.deepEqual(findings, []);
}
