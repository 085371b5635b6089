// An alias of `bun bench/run.ts clients`.
import "./run.ts";
