/** Stores a measurement, and writes what is made from all stored ones. */
import { mkdirSync, writeFileSync } from "node:fs";
import { KAFKA_VERSION } from "../../engine/tools/bench/kafka_side.ts";
import { renderedFiles } from "./render.ts";
import { currentVersion, writeResult } from "./results.ts";
import type { Result } from "./results.ts";

export function store(name: string, result: Omit<Result, "version" | "kafkaVersion">, folder: string): void {
  mkdirSync(folder, { recursive: true });
  writeResult(name, { version: currentVersion(), kafkaVersion: KAFKA_VERSION, ...result }, folder);
}

export function render(folder: string): void {
  for (const [path, text] of renderedFiles(folder)) writeFileSync(path, text);
}
