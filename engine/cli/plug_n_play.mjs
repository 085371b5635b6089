/**
 * Yarn's Plug'n'Play keeps packages in archives, which only Node.js with Yarn's hook can read. Bun needs them as files,
 * so the launcher copies them once into a node_modules folder of this package, which Yarn has unpacked.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import Module from "node:module";
import { join } from "node:path";

/**
 * Yarn discards the folder when it unpacks the package again. Throws if `root` cannot be written to.
 * @param {string} root
 * @param {readonly string[]} names
 */
export function unpackDependencies(root, names) {
  const target = join(root, "node_modules");
  if (existsSync(target)) return;
  const work = `${target}.${process.pid}`;
  try {
    const layout = { api: Module.findPnpApi(join(root, "package.json")), top: work, hoisted: new Map() };
    place(layout, { source: root, target: null, names }, new Map());
    renameSync(work, target);
  } catch (error) {
    if (!existsSync(target)) throw error; // otherwise another start was first
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Puts each dependency at the top, or inside its owner if that would see another version there. */
function place(layout, owner, nestedAbove) {
  const nested = new Map(nestedAbove);
  const added = [];
  for (const name of owner.names) {
    const source = locate(layout.api, name, owner.source);
    const visible = nested.get(name) ?? layout.hoisted.get(name);
    if (source === null || source === visible) continue;
    const isHoisted = visible === undefined;
    (isHoisted ? layout.hoisted : nested).set(name, source);
    const target = isHoisted ? join(layout.top, name) : join(owner.target, "node_modules", name);
    added.push({ source, target, isHoisted });
  }
  for (const { source, target, isHoisted } of added) {
    copyTree(source, target);
    const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(source, "package.json"), "utf8"));
    const names = Object.keys({ ...dependencies, ...optionalDependencies });
    place(layout, { source, target, names }, isHoisted ? new Map() : nested);
  }
}

/** Null for an optional package of another platform. */
function locate(api, name, from) {
  try {
    const folder = api.resolveToUnqualified(name, join(from, "package.json"), { considerBuiltins: false });
    return existsSync(join(folder, "package.json")) ? folder : null;
  } catch {
    return null;
  }
}

/** Yarn's hook does not cover `cpSync`. */
function copyTree(from, to) {
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(from)) {
    const stats = statSync(join(from, name));
    if (stats.isDirectory()) copyTree(join(from, name), join(to, name));
    else writeFileSync(join(to, name), readFileSync(join(from, name)), { mode: stats.mode });
  }
}
