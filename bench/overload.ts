// An alias of `bun bench/run.ts overload`.
import "./run.ts";
