// An alias of `bun bench/run.ts generator`.
import "../run.ts";
