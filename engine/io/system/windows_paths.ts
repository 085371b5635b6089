export const IS_WINDOWS: boolean = process.platform === "win32";

/** The engine joins and splits paths at "/", which Windows accepts too. Elsewhere a backslash is part of a name. */
export function withSlashes(path: string): string {
  return IS_WINDOWS ? path.replaceAll("\\", "/") : path;
}

/** A drive or a network share, which cannot be created. */
const WINDOWS_ROOT = /^([a-z]:|\/\/[^/]+\/[^/]+)$/i;

/** The folder above `path`, or "" if that is a root or the path names none. */
export function parentFolder(path: string): string {
  const plain = withSlashes(path);
  const parent = plain.slice(0, Math.max(0, plain.lastIndexOf("/")));
  return IS_WINDOWS && WINDOWS_ROOT.test(parent) ? "" : parent;
}

/** The last name of `path`. */
export function fileNameOf(path: string): string {
  return path.slice(withSlashes(path).lastIndexOf("/") + 1);
}
