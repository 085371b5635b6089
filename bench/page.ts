// An alias of `bun bench/run.ts page`.
import "./run.ts";
