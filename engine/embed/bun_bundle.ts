/** In prebuilt/. Bytecode is used only on the kind of machine that has made it. */
export const BUN_BUNDLE = `bun-${process.platform}-${process.arch}.cjs`;

/**
 * Loads the engine from bytecode. Null where Bun must run the sources: in a clone, whose build may be stale; in an
 * application's own bundle; under --hot; and in a package without that file.
 */
export function prebuiltEngine(): unknown {
  const isInstalled = /[\\/]node_modules[\\/].*[\\/]bun_bundle\.ts$/.test(import.meta.path);
  if (!isInstalled || process.execArgv.includes("--hot")) return null;
  // The path is computed, so that a bundler takes only the sources.
  const path = `${import.meta.dir}/../../prebuilt/${BUN_BUNDLE}`;
  try {
    require.resolve(path);
  } catch {
    return null;
  }
  return require(path);
}
