import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { binary } from "../src/embedded/binary.js";

// Standalone output of Next.js has this layout, without the binary's package.json. test/examples runs real builds.
test("a client that is outside node_modules finds the binary from the working directory", (t) => {
  const project = realpathSync(mkdtempSync(join(tmpdir(), "outrider-")));
  t.after(() => {
    rmSync(project, { recursive: true });
  });
  const application = join(project, "apps/web");
  mkdirSync(application, { recursive: true });
  process.chdir(application);
  delete process.env.OUTRIDER_BIN;
  assert.throws(binary, /there is no binary for this platform; install the package @outrider-dev\/cli-/);

  const directory = join(project, `node_modules/@outrider-dev/cli-${process.platform}-${process.arch}`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "outrider"), "");
  assert.equal(binary(), join(directory, "outrider"));
});
