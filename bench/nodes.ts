// An alias of `bun bench/run.ts nodes`.
import "./run.ts";
