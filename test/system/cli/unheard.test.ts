import { expect, test } from "bun:test";
import { join } from "node:path";

const ENGINE = join(import.meta.dir, "../../../engine");

/** What a process does about a rejection that nobody hears. */
async function runWith(error: string) {
  const script = `
    import { tellUnheard } from "${ENGINE}/cli/serve/unheard.ts";
    import { KafkaError } from "${ENGINE}/core/model/errors.ts";
    tellUnheard({ debug() {}, info() {}, warn() {}, error: (text) => console.log(text.split("\\n")[0]) });
    Promise.reject(${error});
    setTimeout(() => console.log("serves on"), 20);`;
  const child = Bun.spawn([process.execPath, "-e", script], { stdout: "pipe", stderr: "inherit" });
  const [text, code] = await Promise.all([new Response(child.stdout).text(), child.exited]);
  return { text, code };
}

test("a fault of the world that nobody waited for is told, and the broker serves on", async () => {
  const { text, code } = await runWith(`new KafkaError(2, "a damaged batch")`);
  expect(text).toBe("unhandled error: KafkaError: a damaged batch\nserves on\n");
  expect(code).toBe(0);
});

test("a mistake in the program ends it", async () => {
  const { text, code } = await runWith(`new TypeError("no such thing")`);
  expect(text).toBe("unhandled error: TypeError: no such thing\n");
  expect(code).toBe(1);
});
