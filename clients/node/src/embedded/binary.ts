import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { OutriderError } from "../errors.js";

/** Returns the path of the binary that OUTRIDER_BIN names, or else of the installed one. */
export function binary(): string {
  if (process.env.OUTRIDER_BIN) return process.env.OUTRIDER_BIN;
  const name = `@outrider-dev/cli-${process.platform}-${process.arch}`;
  const file = process.platform === "win32" ? "outrider.exe" : "outrider";
  try {
    // Turbopack would parse the binary as a module if require.resolve named it. With this form, it copies the binary into standalone output.
    const path = join(dirname(require.resolve(`${name}/package.json`)), file);
    if (existsSync(path)) return path;
  } catch {
    // In a bundle, require.resolve can throw, or return a numeric module ID.
  }
  try {
    return createRequire(join(process.cwd(), "package.json")).resolve(`${name}/${file}`);
  } catch (cause) {
    throw new OutriderError(`outrider: there is no binary for this platform; install the package ${name}, or set OUTRIDER_BIN`, { cause });
  }
}
