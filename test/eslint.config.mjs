import js from "@eslint/js";
import globals from "globals";

// The patterns are relative to the root of the repository, where make lint-js runs ESLint.
const assets = "admin/internal/console/assets/*.js";

/** @type {import("eslint").Linter.Config[]} */
export default [
  { ignores: [".servers/", "dist/", "clients/", "**/.venv/"] },
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  { ignores: [assets], languageOptions: { globals: globals.node } },
  // Browser tests contain functions that run in the page.
  { files: [assets, "**/browser/*.mjs"], languageOptions: { globals: globals.browser } },
];
