/**
 * The rules of the house, as a test: layers, cycles, dead files, words with a better replacement.
 */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize, relative } from "node:path";

const ROOT = join(import.meta.dir, "../..");

/** The layers, lowest first. A file imports only from its own layer and those before it, types included. */
const LAYERS = [
  "core/base", "core/model", "core/config", "core/wire",
  "native",
  "io", "io/crypto", "io/pki", "io/codecs", "io/system", "io/objects", "io/reactor", "io/bun", "io/nodejs", "io/runtime",
  "storage/erasure",
  "storage/segment", "storage/producers", "storage/log", "storage/read", "storage/journal", "storage/cleaner",
  "storage/scrub", "storage/directory", "storage/partition",
  "cluster/client", "cluster/raft", "cluster/metadata", "cluster/quorum", "cluster/controller", "cluster/replication",
  "cluster/balance", "cluster/tier", "cluster/store", "cluster/member",
  "server/net", "server/security", "server/coordinators/runtime", "server/coordinators/group",
  "server/coordinators/transaction", "server/coordinators/share", "server/kafka", "server/metrics",
  "database",
  "zookeeper/wire", "zookeeper/tree", "zookeeper/quorum", "zookeeper/server", "zookeeper",
  "registry/formats", "registry/state", "registry/api", "registry",
  "node",
  "tools/client", "tools/inspect", "tools/salvage", "tools/backup",
  "embed", "tools/ui", "embed/testing",
  "tools/shell", "tools/admin", "tools/bench", "tools/images",
  "cli/data", "cli/backup", "cli/serve", "cli/kafka_scripts", "cli", "packaging",
];

/** What a layer must not know although it lies below. */
const KEPT_APART: readonly (readonly [layer: RegExp, from: RegExp])[] = [
  [/^(?!native|io|storage|tools\/(inspect|backup|shell|admin|bench)|cli|packaging)/, /^native/],
  [/^(?!io\/(bun|runtime)|tools\/(shell|bench)|cli)/, /^io\/bun/],
  [/^(?!io\/nodejs|native)/, /^(io|native)\/nodejs/],
  [/^cluster\/client/, /^storage/],
  [/^tools\/client/, /^(storage|cluster\/(?!client)|server|zookeeper|registry\/(?!formats)|node)/],
  [/^registry\/formats/, /^(?!core|registry\/formats)/],
  [/^tools\/inspect/, /^(cluster|server|zookeeper|node|tools\/client)/],
  [/^tools/, /^node/],
  [/^cluster\/controller/, /^cluster\/(client|raft|quorum)/],
  [/^server\/net/, /^(cluster|core\/wire\/api\/)/],
  [/^server\/coordinators/, /^server\/(net|security)/],
  [/^server\/coordinators\/(transaction|share)/, /^server\/coordinators\/group/],
];

/** Files that something other than an import starts. */
const ENTRIES = [
  "engine/cli/main.ts",
  "engine/cli/serve_main.ts",
  "engine/cli/launcher.mjs",
  "engine/packaging/bundle.ts",
  "engine/packaging/compile.ts",
  "engine/packaging/nodejs_bundle.ts",
  "engine/packaging/pack_library.ts",
  "engine/packaging/chart_version.mjs",
  "engine/packaging/prepare.mjs",
  "engine/cluster/tier/transfer/transfer_main.ts",
  "engine/embed/testing/bundle_entry.ts",
  "native/prebuild.mjs",
  "engine/embed/bun.ts",
  "engine/embed/testing/bun.ts",
];

/** Token, where it may stand, and what to write instead. */
const BANNED: readonly { token: RegExp; allowed: RegExp; instead: string }[] = [
  { token: /\bDate\.now\(/, allowed: /^engine\/(io\/|tools\/ui\/browser\/|cli\/launcher\.mjs)/, instead: "Clock.wallMs()" },
  { token: /\bperformance\.now\(/, allowed: /^engine\/(io|tools\/(shell|admin|bench)|cli)\//, instead: "Clock.monotonicMs()" },
  { token: /\bMath\.random\(/, allowed: /^engine\/io\//, instead: "Random" },
  { token: /\bset(Timeout|Interval|Immediate)\(/, allowed: /^engine\/(io\/|tools\/ui\/browser\/|cli\/launcher\.mjs)/, instead: "Clock" },
  { token: /new Promise.*\.after\(.*, resolve\)/, allowed: /^engine\/io\/async\//, instead: "Lifetime.sleep, or sleep of io/async" },
  { token: /\bfunction ignore\(/, allowed: /^engine\/io\/async\//, instead: "ignore of io/async" },
  { token: /from "(node:|bun)/, allowed: /^(engine\/(io|tools\/(shell|admin|bench|images)|cli|packaging)|native)\//, instead: "an interface of engine/io" },
  { token: /\bBun\.\w/, allowed: /^(engine\/(io\/bun|packaging)|native\/bun)\//, instead: "engine/io/runtime, or native/builtins.ts" },
  { token: /\breadBigU?Int64|getBigU?Int64/, allowed: /^native\//, instead: "base/int64" },
  { token: /\bexport default\b/, allowed: /^$/, instead: "a named export" },
  { token: /\bexport \*/, allowed: /^$/, instead: "exports by name: no barrels" },
  { token: /\bexport (let|var)\b/, allowed: /^$/, instead: "a function: bundles lend constants (later_part.ts)" },
  { token: /[:<(,|] ?any\b(?! )|\bas any\b/, allowed: /^$/, instead: "unknown" },
  { token: /\b(FIXME|XXX)\b/, allowed: /^$/, instead: "the fix" },
  { token: /@ts-(ignore|nocheck)/, allowed: /^$/, instead: "a type that fits" },
];

const PAGE_COLUMNS_MAX = 120;
/** The formatter keeps an import of one name on one line. */
const UNBREAKABLE_IMPORT = /^import (type )?\{ \w+ \} from/;
/** Tables of data keep one row a line. */
const WIDE_LINES_ALLOWED =
  /^(engine\/core\/wire\/(apis\.ts$|(api|records)\/)|engine\/core\/config\/(topic|broker|group)_config|native\/.*\.[ch]$)/;

interface Source {
  readonly path: string;
  readonly text: string;
  readonly imports: readonly string[];
}

function filesUnder(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.includes("node_modules") && /(?<!\.d)\.(ts|mjs)$/.test(entry.name))
    .map((entry) => relative(ROOT, join(entry.parentPath, entry.name)));
}

function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, " "))
    .replace(/(^|[^:"'`])\/\/.*$/gm, "$1");
}

function importsOf(path: string, text: string): string[] {
  const found: string[] = [];
  const pattern = /(?:from|import|require)\s*\(?\s*["'](\.[^"']+)["']/g;
  for (const match of withoutComments(text).matchAll(pattern)) {
    found.push(normalize(join(dirname(path), match[1]!)));
  }
  return found;
}

const sources: Source[] = [...filesUnder("engine"), ...filesUnder("native")].map((path) => {
  const text = readFileSync(join(ROOT, path), "utf8");
  return { path, text, imports: importsOf(path, text) };
});
const byPath = new Map(sources.map((source) => [source.path, source]));

/** Its place in LAYERS: that of the innermost folder that is one. */
function layerOf(path: string): number {
  let folder = dirname(path.replace(/^engine\//, ""));
  while (folder !== "." && !LAYERS.includes(folder)) folder = dirname(folder);
  return LAYERS.indexOf(folder);
}

describe("the house", () => {
  test("has files to look at", () => {
    expect(sources.length).toBeGreaterThan(10);
  });

  test("imports point down", () => {
    const wrong: string[] = [];
    for (const { imports, path } of sources) {
      const layer = layerOf(path);
      if (layer < 0) wrong.push(`${path} is in no layer`);
      for (const target of imports.filter((each) => /^(engine|native)\//.test(each))) {
        const isApart = KEPT_APART.some(([own, other]) => own.test(LAYERS[layer]!) && other.test(target.replace(/^engine\//, "")));
        if (isApart || layerOf(target) > layer) wrong.push(`${path} -> ${target}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test("tests and benchmarks share code through test/support alone", () => {
    const tierOf = (path: string) => path.split("/").slice(0, 2).join("/");
    const wrong = [...filesUnder("bench"), ...filesUnder("test")].flatMap((path) =>
      importsOf(path, readFileSync(join(ROOT, path), "utf8"))
        .filter((target) => target.startsWith("test/") && existsSync(join(ROOT, target)))
        .filter((target) => !["test/support", tierOf(path)].includes(tierOf(target)))
        // The simulation's clients also work on real nodes, and a linter test is about the linter.
        .filter((target) => !/^test\/external\/foreign\/namespaces\/.* test\/simulation|test\/lint\//.test(`${path} ${target}`))
        .map((target) => `${path} -> ${target}`));
    expect(wrong).toEqual([]);
  });

  test("a broker is started in one place", () => {
    const callers = sources.filter(({ text }) => withoutComments(text).includes("Broker.start("));
    expect(callers.map(({ path }) => path)).toEqual(["engine/node/start_node.ts"]);
  });

  test("imports name files that exist", () => {
    const missing = sources.flatMap((source) => source.imports
      .filter((target) => /\.(ts|mjs)$/.test(target) && !byPath.has(target) && !target.startsWith("package"))
      .map((target) => `${source.path} -> ${target}`));
    expect(missing).toEqual([]);
  });

  test("has no import cycles, type imports included", () => {
    const state = new Map<string, "open" | "done">();
    const cycles: string[] = [];
    const visit = (path: string, trail: readonly string[]): void => {
      if (state.get(path) === "done") return;
      if (state.get(path) === "open") {
        cycles.push([...trail.slice(trail.indexOf(path)), path].join(" -> "));
        return;
      }
      state.set(path, "open");
      for (const target of byPath.get(path)?.imports ?? []) {
        if (byPath.has(target)) visit(target, [...trail, path]);
      }
      state.set(path, "done");
    };
    for (const source of sources) visit(source.path, []);
    expect(cycles).toEqual([]);
  });

  test("has no dead files", () => {
    const reached = new Set<string>();
    const visit = (path: string): void => {
      if (reached.has(path)) return;
      reached.add(path);
      if (byPath.has(path.replace("/bun/", "/nodejs/"))) visit(path.replace("/bun/", "/nodejs/"));
      for (const target of byPath.get(path)?.imports ?? []) visit(target);
    };
    ENTRIES.filter((entry) => byPath.has(entry)).forEach(visit);
    const benchAndTest = [...filesUnder("bench"), ...filesUnder("test")];
    for (const path of benchAndTest) {
      for (const target of importsOf(path, readFileSync(join(ROOT, path), "utf8"))) {
        // What only a test or benchmark needs counts as alive when it is a double of something real, or a broker
        // or controller among others, which runs in simulated clusters.
        if (/portable|crc32c|check|dump|declarations|cluster_member|quorum_voter/.test(target)) visit(target);
      }
    }
    const dead = sources.map((source) => source.path)
      .filter((path) => !reached.has(path) && !path.startsWith("engine/core/wire/"));
    expect(dead).toEqual([]);
  });

  test("uses no word that has a better replacement", () => {
    const found: string[] = [];
    for (const source of sources) {
      const lines = withoutComments(source.text).split("\n");
      lines.forEach((line, index) => {
        for (const rule of BANNED) {
          if (rule.token.test(line) && !rule.allowed.test(source.path)) {
            found.push(`${source.path}:${index + 1}: use ${rule.instead}: ${line.trim()}`);
          }
        }
      });
    }
    expect(found).toEqual([]);
  });

  test("keeps to its page: 120 columns, snake_case files", () => {
    const wrong: string[] = [];
    for (const source of sources) {
      if (!/^[a-z0-9_./]+$/.test(source.path)) wrong.push(`${source.path}: not snake_case`);
      if (WIDE_LINES_ALLOWED.test(source.path)) continue;
      source.text.split("\n").forEach((line, index) => {
        if (line.length > PAGE_COLUMNS_MAX && !UNBREAKABLE_IMPORT.test(line)) {
          wrong.push(`${source.path}:${index + 1}: ${line.length} columns`);
        }
      });
    }
    expect(wrong).toEqual([]);
  });
});
