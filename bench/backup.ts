// An alias of `bun bench/run.ts backup`.
import "./run.ts";
