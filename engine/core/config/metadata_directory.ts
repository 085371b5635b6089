/** All directories of a node as written, given log.dirs and metadata.log.dir: the metadata log's first. */
export function withMetadataDirectory(
  logDirs: readonly string[],
  metadataDir: string | null,
): readonly string[] {
  if (metadataDir === null || metadataDir === "") return logDirs;
  const plain = (path: string): string => path.replace(/\/+$/, "");
  const first = logDirs.find((dir) => plain(dir) === plain(metadataDir)) ?? metadataDir;
  return [first, ...logDirs.filter((dir) => dir !== first)];
}
