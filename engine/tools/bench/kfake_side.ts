import { UsageError } from "../../core/model/errors.ts";
import { runToEnd, startBroker } from "./started_broker.ts";
import type { Side, StartOptions } from "./started_broker.ts";

/** kfake: the broker that franz-go, a client in Go, is tested with. It is a library; this is its program. */
const KFAKE_VERSION = "v0.0.0-20260918054303-01f206a7e32c";
const KFAKE_MODULE = `module kfake

go 1.27

require (
	github.com/twmb/franz-go v1.22.3
	github.com/twmb/franz-go/pkg/kfake ${KFAKE_VERSION}
)
`;
/** Arguments: port; directory, or "" to keep everything in memory; "sync" to sync before each answer. */
const KFAKE_PROGRAM = `package main

import (
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/twmb/franz-go/pkg/kfake"
)

func main() {
	port, _ := strconv.Atoi(os.Args[1])
	options := []kfake.Opt{
		kfake.NumBrokers(1),
		kfake.Ports(port),
		kfake.BrokerConfigs(map[string]string{"log.cleaner.backoff.ms": "100"}),
	}
	if os.Args[2] != "" {
		options = append(options, kfake.DataDir(os.Args[2]))
	}
	if os.Args[3] == "sync" {
		options = append(options, kfake.SyncWrites())
	}
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	<-stop
	cluster.Close()
}
`;

/** With a data directory, or keeping everything in memory. */
export async function startKfake(options: StartOptions, storage: "files" | "memory"): Promise<Side> {
  const { host, flush } = options;
  if (storage === "memory" && flush === "commit") {
    throw new UsageError("kfake-memory: what is only in memory cannot be fsynced; compare kfake");
  }
  const program = await kfakeProgram(options);
  const dir = host.newDirectory("kfake");
  const port = await host.freePort();
  const data = storage === "files" ? `${dir}/data` : "";
  const command = [program, String(port), data, flush === "commit" ? "sync" : "os"];
  const name = storage === "files" ? "kfake" : "kfake-memory";
  const side = await startBroker(name, command, { dir, port }, options);
  // It knows neither Kafka's nor our names for how to flush, and refuses what it does not know.
  return { ...side, flushesAsStarted: true, refusedConfigs: ["file.delete.delay.ms"] };
}

/** Built once into the cache. Throws UsageError where Go is missing. */
async function kfakeProgram({ host, tell }: StartOptions): Promise<string> {
  const folder = host.cachePath("millrace-bench", `kfake-${KFAKE_VERSION}`);
  const program = `${folder}/kfake`;
  if (host.list(folder).includes("kfake")) return program;
  if (!host.has("go")) {
    throw new UsageError("kfake: it is built with Go, which is not here; install Go 1.27 or newer");
  }
  tell(`building kfake ${KFAKE_VERSION} with Go in ${folder}, once`);
  host.writeFile(`${folder}/go.mod`, KFAKE_MODULE);
  host.writeFile(`${folder}/main.go`, KFAKE_PROGRAM);
  const unfinished = `${folder}/unfinished`;
  const build = ["go", "build", "-C", folder, "-mod=mod", "-o", unfinished, "."];
  await runToEnd(host, build, "Go could not build kfake");
  host.rename(unfinished, program);
  return program;
}
