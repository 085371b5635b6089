/**
 * What is wrong with a file, without the system's code, call and path, which the line around it names:
 * "ENOENT: no such file or directory, open 'x'" is "no such file or directory".
 */
export function systemReason(error: unknown): string {
  if ((error as { code?: unknown }).code === "EISDIR") return "it is a directory: name a file";
  return (error as Error).message.replace(/^E[A-Z\d]+: (.*?), \w+( '.*')?$/, "$1");
}
