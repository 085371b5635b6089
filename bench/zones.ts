// An alias of `bun bench/run.ts zones`.
import "./run.ts";
