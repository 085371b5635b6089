/** The programs of a Kubernetes cluster. containerd, runc and the CNI plugins come from the system's packages. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fromCondaForge, keepInCache, whyNoPrograms } from "../programs/obtained.ts";
import { mustRun } from "../programs/process.ts";

export const CNI_PLUGINS = "/usr/lib/cni";
export const PAUSE_IMAGE = "localhost/pause:test";

const PARTS = ["server", "node", "client"].map((part) => `kubernetes-${part}=1.34.3`);
const PAUSE = `#include <signal.h>
#include <unistd.h>
int main(void) { signal(SIGTERM, _exit); for (;;) pause(); }`;

export function whyNoHelm(): string | null {
  return whyNoPrograms(["micromamba"]);
}

export function whyNoKubernetes(): string | null {
  if (!existsSync(`${CNI_PLUGINS}/ptp`)) return "no CNI plugins (package containernetworking-plugins)";
  return whyNoPrograms(["micromamba", "containerd", "ctr", "runc", "iptables", "ip", "openssl", "cc", "setpriv"]);
}

export async function helmProgram(): Promise<string> {
  return join(await fromCondaForge("helm-4.2.0", ["kubernetes-helm=4.2.0"], 900_000), "helm");
}

export function kubernetesPrograms(): Promise<string> {
  return fromCondaForge("kubernetes-1.34.3", [...PARTS, "etcd=3.4.16", "coredns=1.8.4"], 900_000);
}

/** Builds the image that holds a pod's namespaces, which Kubernetes would pull from a registry. */
export async function pauseArchive(): Promise<string> {
  const folder = await keepInCache("pause-image", async (cwd) => {
    await mustRun(["cc", "-static", "-x", "c", "-o", "pause", "-"], { cwd, input: PAUSE });
    await mustRun(["tar", "-cf", "layer.tar", "pause"], { cwd });
    const layer = Bun.SHA256.hash(await Bun.file(join(cwd, "layer.tar")).bytes(), "hex");
    const config = {
      architecture: process.arch === "x64" ? "amd64" : process.arch,
      os: "linux",
      config: { Entrypoint: ["/pause"], User: "65535" },
      rootfs: { type: "layers", diff_ids: [`sha256:${layer}`] },
    };
    const manifest = [{ Config: "config.json", RepoTags: [PAUSE_IMAGE], Layers: ["layer.tar"] }];
    writeFileSync(join(cwd, "config.json"), JSON.stringify(config));
    writeFileSync(join(cwd, "manifest.json"), JSON.stringify(manifest));
    await mustRun(["tar", "-cf", "image.tar", "manifest.json", "config.json", "layer.tar"], { cwd });
  });
  return join(folder, "image.tar");
}
