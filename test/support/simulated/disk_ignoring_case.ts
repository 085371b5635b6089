import type { Disk } from "../../../engine/io/disk.ts";

/** A view of the disk that ignores case and preserves it, as the default file systems of macOS and Windows do. */
export function ignoringCase<Kind extends Disk>(disk: Kind): Kind {
  const stored = (parent: string, name: string): string => {
    const names = disk.isDirectory(parent || "/") ? disk.list(parent || "/") : [];
    return `${parent}/${names.find((each) => each.toLowerCase() === name.toLowerCase()) ?? name}`;
  };
  const respelled = (argument: unknown): unknown =>
    typeof argument === "string" && argument.startsWith("/") ? argument.split("/").reduce(stored) : argument;
  return new Proxy(disk, {
    get(target, key) {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== "function") return member;
      return (...args: unknown[]): unknown => member.apply(target, args.map(respelled));
    },
  });
}
