// An alias of `bun bench/run.ts zookeeper`.
import "./run.ts";
