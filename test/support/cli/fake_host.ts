import type { HostEnvironment } from "../../../engine/tools/images/host_environment.ts";

export const IN_IMAGE = { MILLRACE_DEFAULT_LOG_DIRS: "/var/lib/millrace" };

/** A machine that has only these variables and files. */
export function fakeHost(variables: Record<string, string>, files: Record<string, string> = {}): HostEnvironment {
  const list = (dir: string): string[] =>
    Object.keys(files)
      .filter((path) => path.startsWith(`${dir}/`))
      .map((path) => path.slice(dir.length + 1).split("/")[0]!);
  return {
    variables,
    list,
    exists: (path) => path in files || list(path).length > 0,
    readText: (path) => files[path] ?? null,
  };
}
