import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Reads a file of clients/testdata, and expands its notation for strings and bytes. */
export function load(name: string) {
  return JSON.parse(readFileSync(join(__dirname, "../../../testdata", `${name}.json`), "utf8"), (_key, value) => {
    if (value?.repeat !== undefined && value.count !== undefined) return value.repeat.repeat(value.count);
    if (value?.base64 !== undefined) return Buffer.from(value.base64, "base64");
    return value?.invalidUnicode ? "\ud800" : value;
  });
}
