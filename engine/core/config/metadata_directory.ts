/** Merges log.dirs and metadata.log.dir, with the metadata directory first. Paths are returned as configured. */
export function withMetadataDirectory(logDirs: readonly string[], metadataDir: string | null): readonly string[] {
  if (metadataDir === null || metadataDir === "") return logDirs;
  const plain = (path: string): string => path.replace(/\/+$/, "");
  const first = logDirs.find((dir) => plain(dir) === plain(metadataDir)) ?? metadataDir;
  return [first, ...logDirs.filter((dir) => dir !== first)];
}
