// An alias of `bun bench/run.ts sick`.
import "./run.ts";
