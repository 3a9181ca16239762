// Compares the public API with that of each release. See clients/README.md.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import ts from "typescript";

const root = join(__dirname, "../..");
const read = (path: string): string => readFileSync(join(root, path), "utf8");
const config = ts.parseJsonConfigFileContent(JSON.parse(read("tsconfig.build.json")), ts.sys, root);
const program = ts.createProgram(config.fileNames, config.options);
const checker = program.getTypeChecker();

/** Reports whether the client declares a symbol, and applications can use it. */
function isPublic(symbol: ts.Symbol | undefined): boolean {
  const node = symbol?.declarations?.[0];
  if (!node?.getSourceFile().fileName.startsWith(join(root, "src"))) return false;
  return !/^(#|__@)/.test(symbol?.name ?? "") && !(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier);
}

/** Describes a type by its structure, so that additions only add lines. An input is a value that the application provides. */
function* describeType(path: string, type: ts.Type, input: boolean, parents: ts.Symbol[]): Generator<string> {
  if (type.isUnionOrIntersection()) {
    for (const member of type.types) yield* describeType(path, member, input, parents);
    return;
  }
  const members = type.getProperties().filter(isPublic);
  const signatures = [...type.getCallSignatures(), ...type.getConstructSignatures()];
  const named = parents.includes(type.symbol) || (type.isClass() && parents.length > 0);
  if (named || !isPublic(type.symbol) || members.length + signatures.length === 0) {
    yield `${path}: ${checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation)}`;
    return;
  }
  const inner = [...parents, type.symbol];
  for (const member of members) yield* describeType(`${path}.${member.name}`, checker.getTypeOfSymbol(member), input, inner);
  if (input && type.symbol.flags & ts.SymbolFlags.Class) {
    yield `${path} requires an instance`;
  } else if (input && members.length > 0) {
    yield `${path} requires {${members.filter(({ flags }) => !(flags & ts.SymbolFlags.Optional)).map(({ name }) => name).sort().join(", ")}}`;
  }
  for (const signature of signatures) {
    const required = signature.parameters.filter(({ valueDeclaration: node }) => node && ts.isParameter(node) && !checker.isOptionalParameter(node));
    yield `${path} requires ${required.length} arguments`;
    for (const [i, parameter] of signature.parameters.entries()) yield* describeType(`${path}(${i})`, checker.getTypeOfSymbol(parameter), !input, inner);
    yield* describeType(`${path}()`, signature.getReturnType(), input, inner);
  }
}

function* describePackage(): Generator<string> {
  for (const [entry, file] of Object.entries<string>(JSON.parse(read("package.json")).exports)) {
    yield entry;
    const source = program.getSourceFile(join(root, file.replace(/lib(.*)\.js$/, "src$1.ts")));
    const module = source && checker.getSymbolAtLocation(source);
    for (const exported of module ? checker.getExportsOfModule(module) : []) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      if (symbol.flags & ts.SymbolFlags.Value && !exported.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration)) {
        yield* describeType(`${entry} value ${exported.name}`, checker.getTypeOfSymbol(symbol), false, []);
      }
      if (symbol.flags & ts.SymbolFlags.Type) {
        const type = checker.getDeclaredTypeOfSymbol(symbol);
        yield* describeType(`${entry} type ${exported.name}`, type, false, []);
        for (const base of type.isClass() ? checker.getBaseTypes(type) : []) yield `${entry} type ${exported.name} extends ${base.symbol.name}`;
      }
    }
  }
}

test("the released API is kept", () => {
  const current = new Set(describePackage());
  const commit = process.env.OUTRIDER_RECORD_API;
  if (commit) writeFileSync(join(root, `api/${commit}.txt`), [...current].sort().join("\n") + "\n");
  const released = readdirSync(join(root, "api")).flatMap((file) => read(`api/${file}`).trim().split("\n"));
  assert.ok(released.includes(". value newId(): string"));
  // An instance has every member of its class, so a class may gain members.
  const kept = (line: string): boolean => current.has(line) || current.has(line.replace(/ requires \{.*\}$/, " requires an instance"));
  assert.deepEqual(released.filter((line) => !kept(line)), []);
});
