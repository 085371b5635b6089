/** Builds the checkout's Dockerfile with podman, without an image registry. */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../kafka/kafka.ts";
import { keepInCache, whyNoPrograms } from "../programs/obtained.ts";
import { mustFetch, mustRun } from "../programs/process.ts";
import { importBaseImages } from "./base_images.ts";
import { Podman } from "./podman.ts";

export const IMAGE = "localhost/millrace:test";

const ROOT = join(import.meta.dir, "../../..");
const CACHE_PREFIX = "container-image-";
/** Every change to the sources makes another archive. Other checkouts may still use a recent one. */
const KEEP_MS = 6 * 3_600_000;

/** Why the image cannot be built on this machine, or null. */
export function whyNoImage(): string | null {
  if (process.platform !== "linux" || process.getuid!() !== 0) return "building the image needs Linux and root";
  return whyNoPrograms(["podman", "runc", "debootstrap", "unshare", "node", "npm"]);
}

/** The path of a tar file that holds IMAGE, for `podman load` or `ctr images import`. */
export async function imageArchive(): Promise<string> {
  const folder = await keepInCache(`${CACHE_PREFIX}${hashOfInputs()}`, async (empty) => {
    removeOldArchives();
    await build(join(empty, "image.tar"));
  });
  return join(folder, "image.tar");
}

async function build(archive: string): Promise<void> {
  const podman = new Podman();
  try {
    await importBaseImages(podman);
    const npmCache = (await mustRun(["npm", "config", "get", "cache"])).stdout.trim();
    mkdirSync(npmCache, { recursive: true });
    // Only Docker's format has a HEALTHCHECK. Without layers, podman commits once for each stage.
    const flags = ["--format", "docker", "--pull=never", "--layers=false", "--network", "host"];
    const command = [...podman.command, "build", ...flags, "--volume", `${npmCache}:/root/.npm`];
    await mustFetch([...command, "--tag", IMAGE, ROOT], { timeoutMs: 900_000 });
    await podman.must("save", "--output", archive, IMAGE);
  } finally {
    await podman.remove();
  }
}

/** Covers the files that .dockerignore admits, and the code that builds the image. */
function hashOfInputs(): string {
  const admitted = readFileSync(join(ROOT, ".dockerignore"), "utf8").match(/(?<=^!).+/gm) ?? [];
  const builders = ["image.ts", "base_images.ts"].map((name) => `test/support/containers/${name}`);
  const hash = createHash("sha256");
  for (const path of ["Dockerfile", ...builders, ...admitted].flatMap(filesAt)) {
    hash.update(`${path}\0`).update(readFileSync(join(ROOT, path)));
  }
  return hash.digest("hex").slice(0, 16);
}

function filesAt(path: string): string[] {
  if (!statSync(join(ROOT, path)).isDirectory()) return [path];
  const names = readdirSync(join(ROOT, path)).sort();
  return names.flatMap((name) => filesAt(join(path, name)));
}

function removeOldArchives(): void {
  for (const name of readdirSync(cacheDir()).filter((each) => each.startsWith(CACHE_PREFIX))) {
    const folder = join(cacheDir(), name);
    if (Date.now() - statSync(folder).mtimeMs > KEEP_MS) rmSync(folder, { recursive: true, force: true });
  }
}
