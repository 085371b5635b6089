/** Locks the file named by its argument, prints "held" or "refused", and keeps the lock until it is killed. */
import { systemDisk } from "../../../engine/io/system/disk_system.ts";

const lock = systemDisk({ readOnly: false }).lock(process.argv[2]!);
console.log(lock === null ? "refused" : "held");
if (lock !== null) await Bun.stdin.text();
