import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The files below `dir` that contain the text. A running node may remove some meanwhile. */
export function filesWith(dir: string, text: string | Uint8Array): string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true }).flatMap((entry) => {
    const path = join(entry.parentPath, entry.name);
    try {
      return entry.isFile() && readFileSync(path).includes(text) ? path.slice(dir.length + 1) : [];
    } catch (error) {
      if ((error as { code?: string }).code === "ENOENT") return [];
      throw error;
    }
  });
}
