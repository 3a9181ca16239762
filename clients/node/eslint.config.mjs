import { createRequire } from "node:module";

// The linter's packages are those of test/package.json.
const require = createRequire(new URL("../../test/package.json", import.meta.url));
const js = require("@eslint/js");
const tseslint = require("typescript-eslint");

export default tseslint.config(
  js.configs.recommended,
  tseslint.configs.strict,
  { rules: { eqeqeq: "error" } },
  {
    // The types of the ORMs would make these rules slow on the tests.
    files: ["src/**/*.ts"],
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: { parserOptions: { project: "tsconfig.build.json", tsconfigRootDir: import.meta.dirname } },
    rules: { "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }] },
  },
);
