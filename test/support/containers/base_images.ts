/** Stand-ins for the Dockerfile's base images, made from Debian's packages, so that a build needs no image registry. */
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, realpathSync } from "node:fs";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { keepInCache } from "../programs/obtained.ts";
import { mustFetch, mustRun } from "../programs/process.ts";
import type { Podman } from "./podman.ts";

export const DEBIAN_IMAGE = "docker.io/library/debian:bookworm-slim";
const NODE_IMAGE = "docker.io/library/node:26-bookworm";
const PATH = "ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";

/** The official slim image leaves these out, also of packages that are installed later. */
const NOT_IN_SLIM = ["doc", "info", "lintian", "locale", "man"].map((name) => `/usr/share/${name}`);
const DOWNLOADS = ["/var/cache/apt", "/var/lib/apt/lists"];
/** Like the official image, apt keeps neither packages nor indexes of them. */
const APT_CONF = `DPkg::Post-Invoke { "rm -f /var/cache/apt/archives/*.deb"; };
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
Acquire::Languages "none";
`;

/** Gives `podman` both images under the names that the Dockerfile uses. */
export async function importBaseImages(podman: Podman): Promise<void> {
  const folder = await keepInCache("base-images-bookworm-2", makeRootFileSystems);
  await podman.must("import", "--change", PATH, join(folder, "debian.tar"), DEBIAN_IMAGE);
  const trust = `ENV NODE_EXTRA_CA_CERTS=${CERTIFICATES}`;
  await podman.must("import", "--change", PATH, "--change", trust, join(folder, "node.tar"), NODE_IMAGE);
}

async function makeRootFileSystems(folder: string): Promise<void> {
  const root = join(folder, "root");
  // debootstrap mounts /proc inside the root, and the namespace ends that mount even after a failure.
  const bootstrap = ["debootstrap", "--variant=minbase", "bookworm", root, ...debianMirror()];
  await mustFetch(["unshare", "--mount", ...bootstrap], { timeoutMs: 900_000 });
  slim(root);
  await mustRun(["tar", "-C", root, "-cf", join(folder, "debian.tar"), "."]);
  await addBuildTools(root);
  await mustRun(["tar", "-C", root, "-cf", join(folder, "node.tar"), "."]);
  rmSync(root, { recursive: true });
}

/** The mirror that this machine uses. Without one, debootstrap takes its default. */
function debianMirror(): string[] {
  const files = ["/etc/apt/sources.list.d/debian.sources", "/etc/apt/sources.list"].filter((file) => existsSync(file));
  const sources = files.map((file) => readFileSync(file, "utf8")).join("\n");
  return /^(?:URIs:|deb) +(http\S+\/debian)\/?(?: |$)/m.exec(sources)?.slice(1) ?? [];
}

function slim(root: string): void {
  for (const folder of [...NOT_IN_SLIM, ...DOWNLOADS].map((path) => join(root, path))) {
    if (!existsSync(folder)) continue;
    for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true });
  }
  const excluded = NOT_IN_SLIM.map((path) => `path-exclude ${path}/*\n`).join("");
  writeFileSync(join(root, "etc/dpkg/dpkg.cfg.d/slim"), `${excluded}force-unsafe-io\n`);
  writeFileSync(join(root, "etc/apt/apt.conf.d/slim"), APT_CONF);
}

/** A C compiler, and this machine's Node.js, npm and certificate authorities. */
async function addBuildTools(root: string): Promise<void> {
  const install = "apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev";
  await mustFetch(["chroot", root, "sh", "-c", install], { timeoutMs: 900_000 });
  cpSync(realpathSync(Bun.which("node")!), join(root, "usr/local/bin/node"));
  const npm = dirname(dirname(realpathSync(Bun.which("npm")!)));
  cpSync(npm, join(root, "usr/local/lib/node_modules/npm"), { recursive: true, dereference: true });
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(root, "usr/local/bin/npm"));
  mkdirSync(dirname(join(root, CERTIFICATES)), { recursive: true });
  cpSync(CERTIFICATES, join(root, CERTIFICATES));
}
