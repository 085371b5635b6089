import { spawnSync } from "node:child_process";
import { version } from "../../../package.json";

const head = spawnSync("git", ["rev-parse", "HEAD"], { cwd: import.meta.dir, encoding: "utf8" }).stdout;

/** What `millrace --version` prints for this checkout and for everything that is built from it. */
export const VERSION_LINE = `millrace ${version}${head === "" ? "" : ` (${head.slice(0, 8)})`}\n`;
