import type { Logger } from "../../io/logger.ts";
import { KafkaError, describeError } from "../../core/model/errors.ts";

/**
 * What becomes of a rejection that nobody heard. A fault of the world (a damaged batch, a disk) is told,
 * and costs nobody else the broker. Anything else is a mistake in the program: it ends, and the next start
 * recovers. Returns how to stop listening.
 */
export function tellUnheard(logger: Logger): () => void {
  const tell = (error: unknown): void => {
    logger.error(`unhandled error: ${describeError(error)}`);
    if (!(error instanceof KafkaError)) process.exit(1);
  };
  process.on("unhandledRejection", tell);
  return () => void process.off("unhandledRejection", tell);
}
