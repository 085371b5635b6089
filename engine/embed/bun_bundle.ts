/** In prebuilt/. Bytecode is used only on the kind of machine that has made it. */
export const BUN_BUNDLE = `bun-${process.platform}-${process.arch}.cjs`;

/**
 * Loads the engine from bytecode. Null where Bun must run entry.ts: in a clone, whose build may be stale; in an
 * application's own bundle; and on another kind of machine.
 */
export function prebuiltEngine(): unknown {
  const isInstalled = /[\\/]node_modules[\\/].*[\\/]bun_bundle\.ts$/.test(import.meta.path);
  if (!isInstalled) return null;
  // The path is computed, so that a bundler takes only entry.ts.
  const path = `${import.meta.dir}/../../prebuilt/${BUN_BUNDLE}`;
  try {
    require.resolve(path);
  } catch {
    return null;
  }
  return require(path);
}
