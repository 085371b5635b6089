import { dirname, join, relative, resolve } from "node:path";
import type { BunPlugin } from "bun";

/** What is done to the sources on their way into one part of the bundle. */
export interface PartRules {
  readonly resolve?: Parameters<Parameters<BunPlugin["setup"]>[0]["onResolve"]>[1];
  /** The text of a source in this part. */
  readonly change?: (path: string, text: string) => string;
}

/**
 * LaterPart: keeps what a broker's sources `require` out of serve.js, half of all code, and puts it into
 * later.js. A start reads and holds that much less (bench/load, scenario "life").
 *
 *   serve.js   modules = { "engine/storage/log/log.ts": () => ({ Log }), ... }      lent
 *      |       require("./handlers/join_group.ts")   ->   loadLaterPart()["..."]()
 *      v
 *   later.js   import { Log } from ".../log.ts"   ->   const { Log } = modules["engine/storage/log/log.ts"]()
 *
 * The library's bundle for Bun is split in the same way (bun_bundles.ts).
 *
 * So each module is there once, wherever it is used. What a module exports is read when later.js is loaded,
 * after all of serve.js has run: no source exports a variable that changes.
 *
 * Owner: one bundling; its rules are used in their order.
 */
export class LaterPart {
  readonly #root: string;
  readonly #lender: string;
  /** Both parts must start with this. */
  readonly banner: string;
  /** Sources that are required. */
  readonly #targets = new Set<string>();
  /** Sources in serve.js. */
  #present: ReadonlySet<string> = new Set();
  /** Those of them that later.js uses, with what they export. */
  readonly #lent = new Map<string, readonly string[]>();

  /** `lender`: the source that loads all that is lent. `file`: the later part, which lies beside the first. */
  constructor(root: string, lender: string, file: string) {
    this.#root = root;
    this.#lender = lender;
    // The first part keeps the later one itself, because `bun --hot` empties the module cache.
    const load = `laterPart ??= require(${JSON.stringify(`./${file}`)})(${MODULES})`;
    this.banner = `let ${MODULES}, laterPart; const loadLaterPart = () => (${load});`;
  }

  /** For a first serve.js, which tells what is in it. */
  readonly marking: PartRules = {
    resolve: ({ importer, kind, path }) => {
      if (kind !== "require-call") return undefined;
      this.#targets.add(join(dirname(importer), path));
      return { path, external: true };
    },
  };

  /** What later.js starts with; `present`: the sources in serve.js. */
  entry(present: readonly string[]): string {
    this.#present = new Set(present.map((path) => resolve(path)));
    const lines = [...this.#targets].map((path) =>
      `${JSON.stringify(this.#nameOf(path))}: () => require(${JSON.stringify(path)}),`);
    return `module.exports = (modules) => (${MODULES} = modules, {\n${lines.join("\n")}\n});\n`;
  }

  /** For later.js. */
  readonly sharing: PartRules = {
    change: (path, text) => {
      if (!this.#present.has(path)) return text;
      const names = new Bun.Transpiler({ loader: "ts" }).scan(text).exports;
      this.#lent.set(path, names);
      const lines = names.map((name) => `export const ${name} = lent.${name};`);
      return [`const lent = ${MODULES}[${JSON.stringify(this.#nameOf(path))}]();`, ...lines].join("\n");
    },
  };

  /** For the serve.js that stays. */
  readonly lending: PartRules = {
    change: (path, text) => {
      const changed = text.replaceAll(/\brequire\("(\.[^"]+)"\)/g, (_, name: string) => {
        const target = join(dirname(path), name);
        return `${this.#present.has(target) ? MODULES : "loadLaterPart()"}[${JSON.stringify(this.#nameOf(target))}]()`;
      });
      return path === this.#lender ? `${changed}\n${this.#lending()}` : changed;
    },
  };

  #lending(): string {
    const imports: string[] = [];
    const modules: string[] = [];
    for (const [path, names] of this.#lent) {
      const own = names.map((name) => ({ name, as: `lent_${imports.length}_${name}` }));
      const taken = own.map(({ name, as }) => `${name} as ${as}`).join(", ");
      const given = own.map(({ name, as }) => `${name}: ${as}`).join(", ");
      imports.push(`import { ${taken} } from ${JSON.stringify(path)};`);
      modules.push(`${JSON.stringify(this.#nameOf(path))}: () => ({ ${given} }),`);
    }
    return `${imports.join("\n")}\n${MODULES} = {\n${modules.join("\n")}\n};\n`;
  }

  #nameOf(path: string): string {
    return relative(this.#root, path);
  }
}

const MODULES = "lentModules";
