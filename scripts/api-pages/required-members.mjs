// `node required-members.mjs RELEASED CURRENT` compares the types of two built packages. It prints each required member
// that a released type has gained, and then exits with 1. Such a member breaks the test doubles of users.

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { installTools } from "./install.mjs";

installTools();
// The root package uses the native compiler, which has no stable API.
const { default: ts } = await import("typescript");

const [released, current] = process.argv.slice(2).map(readEntries);
const program = ts.createProgram([...released.values(), ...current.values()], {
  module: ts.ModuleKind.NodeNext,
  strict: true,
  types: ["node"],
  typeRoots: [resolve(import.meta.dirname, "../../node_modules/@types")],
});
const checker = program.getTypeChecker();

/** Generic methods can produce new types without end. */
const depthMax = 8;
/** The types to compare, as [path, released type, current type]. Nested types are appended, so each gets its shortest path. */
const pairs = [...released.keys()].flatMap(pairExports);
const exportCount = pairs.length;
const compared = new Map();
const problems = [];
for (const [path, before, now] of pairs) {
  if (before === now || path.length > depthMax || compared.get(before)?.has(now)) continue;
  compared.set(before, (compared.get(before) ?? new Set()).add(now));
  for (const variant of variantsOf(before)) {
    const successor = findSuccessor(variant, now);
    if (successor === undefined) continue;
    for (const name of findGained(variant, successor))
      problems.push(`${path.join("")} has gained the required member ${name}`);
    for (const [step, ...types] of pairNested(variant, successor)) pairs.push([[...path, step], ...types]);
  }
}
console.log([...new Set(problems), `Compared ${exportCount} exports of ${released.size} entry points`].join("\n"));
process.exitCode = problems.length > 0 ? 1 : 0;

/** Returns the declaration file of each entry point, by a name such as "serf-ts/client". */
function readEntries(folder) {
  const { exports, name } = JSON.parse(readFileSync(resolve(folder, "package.json"), "utf8"));
  const typed = Object.entries(exports).filter(([, { types }]) => types);
  return new Map(typed.map(([path, { types }]) => [name + path.slice(1), resolve(folder, types)]));
}

function pairExports(entry) {
  const [before, now] = [released, current].map((entries) => readExports(entries.get(entry) ?? entry));
  return [...before].map(([name, type]) => {
    if (!now.has(name)) throw new Error(`${entry} does not export ${name} any more`);
    return [[`${entry}: ${name}`], type, now.get(name)];
  });
}

function readExports(file) {
  const source = program.getSourceFile(file);
  if (source === undefined) throw new Error(`${file} is missing`);
  const typeOf = (symbol) => {
    if (symbol.flags & ts.SymbolFlags.Alias) return typeOf(checker.getAliasedSymbol(symbol));
    if (symbol.flags & ts.SymbolFlags.Type) return checker.getDeclaredTypeOfSymbol(symbol);
    // Users do not implement a constant, such as the table of error codes.
    return symbol.flags & ts.SymbolFlags.Function ? checker.getTypeOfSymbol(symbol) : checker.getUnknownType();
  };
  return new Map(checker.getExportsOfModule(checker.getSymbolAtLocation(source)).map((one) => [one.name, typeOf(one)]));
}

/** Returns the object types of a union that users can implement. They cannot implement a class with private members. */
function variantsOf(type) {
  const isPrivate = ({ name, valueDeclaration }) =>
    name.startsWith("#") ||
    (valueDeclaration &&
      ts.getCombinedModifierFlags(valueDeclaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);
  const all = type.isUnion() ? type.types : [type];
  return all.filter((one) => one.flags & ts.TypeFlags.StructuredType && !one.getProperties().some(isPrivate));
}

/** Returns the variant of `now` that has most in common with `variant`: the names of members, and tags such as `kind`. */
function findSuccessor(variant, now) {
  const traitsOf = (type) => type.getProperties().map((one) => `${one.name} ${checker.getTypeOfSymbol(one).value}`);
  const lostBy = (other) => {
    const kept = new Set(traitsOf(other));
    return traitsOf(variant).filter((trait) => !kept.has(trait)).length;
  };
  const gainedBy = (other) => findGained(variant, other).length;
  return variantsOf(now).sort((a, b) => lostBy(a) - lostBy(b) || gainedBy(a) - gainedBy(b))[0];
}

function findGained(before, now) {
  // The compiler names a member such as [Symbol.dispose] "__@dispose@12".
  const nameOf = ({ name }) => name.replace(/^__@(\w+)@\d+$/, "[$1]");
  const requiredOf = (type) =>
    type.getProperties().flatMap((one) => (one.flags & ts.SymbolFlags.Optional ? [] : nameOf(one)));
  const known = new Set(requiredOf(before));
  return requiredOf(now).filter((name) => !known.has(name));
}

function pairNested(before, now) {
  const successors = new Map(nestedTypesOf(now));
  return nestedTypesOf(before).flatMap(([step, type]) =>
    successors.has(step) ? [[step, type, successors.get(step)]] : [],
  );
}

/** Returns the types of members, parameters and results, each with its step in a path. */
function nestedTypesOf(type) {
  const file = type.symbol?.declarations?.[0]?.getSourceFile();
  // Of a type such as Promise or Array, only the type arguments can change.
  if (type.objectFlags & ts.ObjectFlags.Reference && (!file || file.fileName.includes("/node_modules/")))
    return checker.getTypeArguments(type).map((one, index) => [`<${index}>`, one]);
  // Overloads are left out, because a new one changes their order.
  const signatures = type.getCallSignatures().length === 1 ? type.getCallSignatures() : [];
  return [
    ...type.getProperties().map((one) => [`.${one.name}`, checker.getTypeOfSymbol(one)]),
    ...checker.getIndexInfosOfType(type).map((one) => [`[${checker.typeToString(one.keyType)}]`, one.type]),
    ...signatures.flatMap((signature) => [
      ["()", signature.getReturnType()],
      ...signature.parameters.map((one, index) => [`(argument ${index + 1})`, checker.getTypeOfSymbol(one)]),
    ]),
  ];
}
