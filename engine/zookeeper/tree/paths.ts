export const ROOT = "/";

/** Parents first. They always exist. */
export const SYSTEM_PATHS: readonly string[] = [ROOT, "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];

/** An empty, `.` or `..` element, or a character outside the ranges that ZooKeeper allows. */
const FORBIDDEN = /\/\.{0,2}(?=\/|$)|[^\u0020-\u007e\u00a0-\ud7ff\uf900-\uffef]/;

export function isValidPath(path: string): boolean {
  return path === ROOT || (path.startsWith("/") && !FORBIDDEN.test(path));
}

/** The root is its own parent. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? ROOT : path.slice(0, slash);
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** As Java's `%010d`: the counter wraps to negative numbers. */
export function sequenceSuffix(count: number): string {
  return count < 0 ? `-${String(-count).padStart(9, "0")}` : String(count).padStart(10, "0");
}
