import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const read = (path: string) => readFileSync(join(__dirname, "../../../..", path), "utf8").replace(/^ +/gm, "");

test("the guide's code is part of the example or of a test", () => {
  const example = ["hello", "app", "shop", "shop.test"].map((name) => read(`examples/node/${name}.mjs`)).join("") + read("clients/node/test/libraries.test.ts");
  const blocks = [...read("docs/guides/node.md").matchAll(/```js\n(.*?)```/gs)];
  assert.notEqual(blocks.length, 0);
  for (const [, code = ""] of blocks) assert.ok(example.includes(code), code);
});
