// An alias of `bun bench/run.ts load`.
import "../run.ts";
