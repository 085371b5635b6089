// An alias of `bun bench/run.ts metrics`.
import "./run.ts";
