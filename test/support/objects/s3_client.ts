/** A program that puts an object and gets it back. Arguments: its size, and the bucket's settings as JSON. */
import { randomBytes } from "node:crypto";
import { defaultBucket } from "../../../engine/core/config/remote_settings.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { bytesSource } from "../../../engine/io/object_store.ts";
import { openObjects, storeSetup } from "../../../engine/io/objects/open_objects.ts";
import { SystemRandom } from "../../../engine/io/random.ts";

async function roundTrip(bytes: Buffer, settings: object): Promise<string> {
  const store = openObjects(
    storeSetup({ ...defaultBucket("logs"), ...settings }),
    new SystemClock(),
    new SystemRandom(),
  );
  await store.put("k", bytesSource(bytes));
  return bytes.equals(await store.get("k")) ? "same" : "different";
}

const alive = setInterval(() => {}, 1000); // a backoff does not keep the process alive
void roundTrip(randomBytes(Number(process.argv[2])), JSON.parse(process.argv[3]!) as object)
  .then(console.log, (error: Error) => console.log(error.message))
  .finally(() => clearInterval(alive));
