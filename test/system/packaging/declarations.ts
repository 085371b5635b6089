/**
 * Writes engine/embed/millrace.d.cts: the types of `import "millrace"`, in one file that needs no source and
 * none of our compiler options; the same for "millrace/testing". Run it after a change of the public API:
 *
 *   bun test/system/packaging/declarations.ts
 *
 *   engine/embed/index.ts -- tsc --> a .d.ts for each source -- what index.ts reaches --> millrace.d.cts
 *
 * The file is kept in the repository, because no script runs when Bun installs the package from a git URL;
 * declarations.test.ts compares it with the sources.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";

const ROOT = join(import.meta.dir, "../../..");

/** Each public module's import name, entry point and declaration file. */
export const MODULES = [
  { name: "millrace", entry: "engine/embed/index", path: join(ROOT, "engine/embed/millrace.d.cts") },
  {
    name: "millrace/testing",
    entry: "engine/embed/testing/index",
    path: join(ROOT, "engine/embed/testing/testing.d.cts"),
  },
];
type Module = (typeof MODULES)[number];

const opening = (name: string) => `/// <reference lib="esnext.disposable" />
/* eslint-disable */
// The types of \`import "${name}"\`, made from the sources by test/system/packaging/declarations.ts.`;

/** Generates the contents of each module's declaration file from the current sources. */
export function makeDeclarations(): string[] {
  const folder = mkdtempSync(join(tmpdir(), "millrace-types-"));
  try {
    emit(folder);
    return MODULES.map((module) => new Gathering(folder).text(module));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function emit(folder: string): void {
  const project = join(folder, "tsconfig.json");
  writeFileSync(
    project,
    JSON.stringify({
      extends: join(ROOT, "tsconfig.json"),
      compilerOptions: {
        noEmit: false,
        noCheck: true, // that is the job of `npm run typecheck`
        declaration: true,
        emitDeclarationOnly: true,
        stripInternal: true,
        rootDir: ROOT,
        outDir: folder,
        types: [join(ROOT, "node_modules/bun-types")],
      },
      include: [],
      files: [...MODULES.map(({ entry }) => join(ROOT, `${entry}.ts`)), join(ROOT, "native/c_sources.d.ts")],
    }),
  );
  const compiler = join(ROOT, "node_modules/typescript/bin/tsc");
  const { exitCode, stdout } = Bun.spawnSync([process.execPath, compiler, "--project", project]);
  if (exitCode !== 0) throw new Error(`tsc: ${stdout.toString()}`);
}

/** A top-level declaration with its leading comment. */
interface Declaration {
  readonly path: string;
  readonly text: string;
}

/** Matches `import type { A, B } from "./x.ts"` and re-exports. */
const PASSED_ON = /^(?:import|export) (?:type )?\{([^}]*)\} from "(\.[^"]+)";$/gm;
const DECLARED = /^(?:export )?(?:declare )?(?:class|const|function|interface|type) (\w+)/m;

/** Collects the declarations that an entry point exports or transitively references, without duplicates. */
class Gathering {
  readonly #folder: string;
  readonly #files = new Map<string, readonly Declaration[]>();
  /** The collected declarations, in order of discovery. */
  readonly #taken = new Set<Declaration>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  text(module: Module): string {
    const entry = join(this.#folder, `${module.entry}.d.ts`);
    const exported = this.#passedOn(entry);
    for (const [name, path] of exported) this.#take(name, path);
    const names = [...this.#taken].map(({ text }) => nameOf(text));
    const twice = names.filter((name, index) => names.indexOf(name) !== index && !this.#isOneThing(name));
    if (twice.length > 0) throw new Error(`declared in two files: ${twice.join(", ")}`);
    const declarations = [...this.#taken].map(({ text }) =>
      exported.has(nameOf(text)) ? text : text.replace(/^export /m, ""),
    );
    // Without `export {}`, TypeScript would export every declaration in the file.
    return [opening(module.name), ...declarations, "export {};\n"].join("\n\n");
  }

  #take(name: string, path: string): void {
    const passedOn = this.#passedOn(path);
    const declarations = this.#declarationsIn(path).filter(({ text }) => nameOf(text) === name);
    if (declarations.length === 0 && passedOn.has(name)) return this.#take(name, passedOn.get(name)!);
    if (declarations.length === 0) throw new Error(`${path} declares no ${name}`);
    for (const declaration of declarations) {
      if (this.#taken.has(declaration)) continue;
      this.#taken.add(declaration);
      const code = declaration.text.replaceAll(/\/\*[\s\S]*?\*\/|"[^"]*"/g, "");
      for (const [word] of code.matchAll(/[A-Za-z_]\w*/g)) {
        const isHere = this.#declarationsIn(path).some(({ text }) => nameOf(text) === word);
        if (isHere) this.#take(word, path);
        else if (passedOn.has(word)) this.#take(word, passedOn.get(word)!);
      }
    }
  }

  /** A constant and the type of its values may share a name. */
  #isOneThing(name: string): boolean {
    return new Set([...this.#taken].filter(({ text }) => nameOf(text) === name).map(({ path }) => path)).size === 1;
  }

  /** Maps each imported or re-exported name to the file that it comes from. */
  #passedOn(path: string): ReadonlyMap<string, string> {
    return new Map(
      [...readFileSync(path, "utf8").matchAll(PASSED_ON)].flatMap(([, names, from]) =>
        names!.match(/\w+/g)!.map((name) => [name, resolve(dirname(path), asOutput(from!))] as const),
      ),
    );
  }

  /** Relies on tsc's layout: only a declaration, its comment and its closing brace start in the first column. */
  #declarationsIn(path: string): readonly Declaration[] {
    const known = this.#files.get(path);
    if (known !== undefined) return known;
    // Brands distinguish number types inside the engine. The public API exposes plain numbers.
    const file = readFileSync(path, "utf8").replaceAll(/\bBrand<(\w+), "\w+">/g, "$1");
    const declarations = file
      .trimEnd()
      .split(/(?<!\*\/)\n(?=[^\s}])/)
      .map((text) => ({ path, text }))
      .filter(({ text }) => DECLARED.test(text));
    this.#files.set(path, declarations);
    return declarations;
  }
}

function nameOf(declaration: string): string {
  return DECLARED.exec(declaration)![1]!;
}

function asOutput(path: string): string {
  return path.replace(/\.ts$/, ".d.ts");
}

if (import.meta.main) for (const [at, text] of makeDeclarations().entries()) writeFileSync(MODULES[at]!.path, text);
