/**
 * Finds the public declarations of a package with the TypeScript compiler. It only reads the
 * package's own files and checks no types, which keeps it fast.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import ts from "typescript";

/** A class, function or type. */
export interface ApiSymbol {
  readonly name: string;
  /** An overloaded function has several declarations. */
  readonly declarations: readonly ts.Declaration[];
}

/** A module that users can import. */
export interface EntryPoint {
  /** The import specifier, such as `@ursula/client/fetch`. */
  readonly specifier: string;
  readonly file: ts.SourceFile;
  readonly symbols: readonly ApiSymbol[];
  /** Types that the exports refer to, but that this module doesn't export. */
  readonly supportingTypes: readonly ApiSymbol[];
}

/** Returns the entry points that the `deno.json` in a directory lists. */
export function entryPointsIn(directory: URL): EntryPoint[] {
  const manifest: { name: string; exports: Record<string, string> } = JSON.parse(
    Deno.readTextFileSync(new URL("deno.json", directory)),
  );
  const pathOf = (file: string) => fileURLToPath(new URL(file, directory));
  const program = ts.createProgram(Object.values(manifest.exports).map(pathOf), {
    target: ts.ScriptTarget.ESNext,
    // This mode doesn't search `node_modules` for packages.
    moduleResolution: ts.ModuleResolutionKind.Classic,
    noLib: true,
    types: [],
  });
  const checker = program.getTypeChecker();
  return Object.entries(manifest.exports).map(([subpath, path]) => {
    const file = program.getSourceFile(pathOf(path));
    const module = file && checker.getSymbolAtLocation(file);
    if (!file || !module) throw new Error(`${path} of ${manifest.name} is not a module`);
    const symbols = checker.getExportsOfModule(module).filter((symbol) => !isInternal(symbol))
      .map((symbol) => resolve(symbol, checker));
    const supportingTypes = typesUsedBy(symbols, checker);
    return { specifier: manifest.name + subpath.slice(1), file, symbols, supportingTypes };
  });
}

/** Whether this is a namespace export with `@ignore`. */
function isInternal({ declarations: [node] = [] }: ts.Symbol): boolean {
  return !!node && ts.isNamespaceExport(node) && isIgnored(node.parent);
}

function isIgnored(node: ts.Node): boolean {
  return ts.getJSDocTags(node).some(({ tagName }) => tagName.text === "ignore");
}

function resolve(symbol: ts.Symbol, checker: ts.TypeChecker): ApiSymbol {
  const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0;
  const { declarations = [] } = isAlias ? checker.getAliasedSymbol(symbol) : symbol;
  return { name: symbol.name, declarations: declarations.filter(isPublic) };
}

/** Returns the other interfaces and type aliases that these symbols need, transitively. */
function typesUsedBy(symbols: readonly ApiSymbol[], checker: ts.TypeChecker): ApiSymbol[] {
  const pending = new Set(symbols.flatMap(({ declarations }) => declarations));
  const found: ApiSymbol[] = [];
  const visit = (node: ts.Node, end: number): void => {
    if (node.pos >= end) return;
    ts.forEachChild(node, (child) => visit(child, end));
    const symbol = ts.isIdentifier(node) && checker.getSymbolAtLocation(node);
    if (!symbol) return;
    const used = resolve(symbol, checker);
    const [type] = used.declarations;
    if (!type || pending.has(type)) return;
    if (!ts.isInterfaceDeclaration(type) && !ts.isTypeAliasDeclaration(type)) return;
    pending.add(type);
    found.push(used);
  };
  for (const declaration of pending) {
    for (const node of [declaration, ...membersOf(declaration)]) visit(node, endOfSignature(node));
  }
  return found;
}

/** Returns the public members of a class or an interface. */
export function membersOf(node: ts.Node): ts.NamedDeclaration[] {
  const hasMembers = ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node);
  return hasMembers ? [...node.members].filter(isPublic) : [];
}

/** Returns the source of a declaration, without its body, members or initial value. */
export function signatureOf(node: ts.Declaration): string {
  const file = node.getSourceFile();
  const { character: indent } = file.getLineAndCharacterOfPosition(node.getStart());
  let source = file.text.slice(node.getStart(), endOfSignature(node));
  // Destructuring is an implementation detail.
  for (const { name } of ts.isFunctionLike(node) ? node.parameters : []) {
    if (ts.isObjectBindingPattern(name)) source = source.replace(name.getText(), "options");
  }
  return source
    .replaceAll(`\n${" ".repeat(indent)}`, "\n")
    .replace(/^(?:(?:export|declare|async|override|readonly) )+\*?|\s*[{;]?$/g, "")
    .replace(/^function\*/, "function").replace(/^ *\/\/.*\n/gm, "")
    // A property that holds an arrow function reads like a method.
    .replace(/^(\w+) = (?:async )?\(/, "$1(");
}

function endOfSignature(node: ts.Declaration): number {
  if (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)) return node.members.pos;
  if (ts.isPropertyDeclaration(node)) return (node.type ?? arrowOf(node)?.type ?? node).end;
  return bodyOf(node)?.pos ?? node.end;
}

/** Whether a member is a method or a constructor, as opposed to a field. */
export function isCallable(node: ts.Node): boolean {
  return (ts.isFunctionLike(node) && !ts.isAccessor(node)) || arrowOf(node) !== undefined;
}

function arrowOf(node: ts.Node): ts.ArrowFunction | undefined {
  const value = ts.isPropertyDeclaration(node) && !node.type ? node.initializer : undefined;
  return value && ts.isArrowFunction(value) ? value : undefined;
}

function bodyOf(node: ts.Node): ts.Node | undefined {
  return ts.isFunctionLike(node) && "body" in node ? node.body : undefined;
}

function isPublic(node: ts.NamedDeclaration, at: number, all: ts.NamedDeclaration[]): boolean {
  const name = node.name?.getText();
  const previous = all[at - 1];
  const implementsOverloads = bodyOf(node) && previous?.kind === node.kind &&
    previous.name?.getText() === name;
  // A getter documents its setter, too.
  return !implementsOverloads && !isIgnored(node) && !ts.isSetAccessor(node) &&
    !name?.startsWith("#") &&
    !(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier);
}
