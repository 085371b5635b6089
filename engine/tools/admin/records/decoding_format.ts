/** How `millrace consume --registry` prints records. */
import { printable } from "../../../core/base/printable.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import { pause } from "../../../io/clock.ts";
import { decodedRecordJson } from "../../client/record_json.ts";
import { decodePart, isKeyAmbiguous, lossOf, withJson } from "../../client/registry/record_codec.ts";
import type { Decoding, Part } from "../../client/registry/record_codec.ts";
import type { RegistryClient } from "../../client/registry/registry_client.ts";
import { RegistryClientError } from "../../client/registry/transport.ts";
import type { Terminal } from "../../shell/command.ts";
import type { RecordFormat } from "./records_output.ts";

const RETRY_MS = 500;
const WARNINGS_MAX = 100;

export interface DecodingOptions {
  readonly registry: RegistryClient;
  readonly topic: string;
  readonly terminal: Terminal;
  /** Null selects JSON output. */
  readonly plain: RecordFormat | null;
  readonly printsKeys: boolean;
  /** Whether to decode keys even without the subject TOPIC-key. */
  readonly decodesKeys: boolean;
  /** Whether to wait for a registry that is unavailable. */
  readonly shouldWait: () => boolean;
}

/** The format rejects, and prints nothing of the record, if the registry cannot say what its schema is. */
export function decodingFormat(options: DecodingOptions): RecordFormat {
  const { decodesKeys, plain, printsKeys, registry, shouldWait, terminal, topic } = options;
  let warnings = 0;
  const lossyParts = new Set<Part>();
  const warn = (text: string): void => {
    if (++warnings <= WARNINGS_MAX) terminal.error(`millrace: ${printable(text)}\n`);
    if (warnings === WARNINGS_MAX) terminal.error("millrace: no more of these warnings: --json gives every reason\n");
  };
  return async (record: StoredRecord, partition, output) => {
    const place = `offset ${record.offset} of partition ${partition}`;
    const decode = async (part: Part): Promise<Decoding> => {
      for (let attempt = 0; ; attempt++) {
        try {
          const needsSubject = part === "key" && !decodesKeys && isKeyAmbiguous(record);
          if (needsSubject && !(await registry.hasKeySubject(topic))) return null;
          const decoding = await decodePart(record, part, (schemaId) => registry.schemaById(schemaId));
          if (decoding !== null && "problem" in decoding) {
            warn(`the ${part} at ${place} is printed as bytes: ${decoding.problem}`);
          }
          const loss = lossOf(decoding);
          if (loss !== null && plain !== null) {
            // Plain output has no place to mark a record as incomplete.
            warn(`the ${part} at ${place} is printed as bytes: in JSON, ${loss}`);
            return null;
          }
          if (loss !== null && !lossyParts.has(part)) {
            lossyParts.add(part);
            warn(`in the ${part} at ${place}, ${loss}: --json marks every such record`);
          }
          return decoding;
        } catch (error) {
          if (!(error instanceof RegistryClientError)) throw error;
          if (error.fault !== "unavailable" || !shouldWait()) {
            throw new UsageError(`stopped before ${place}: ${error.message}`, { cause: error });
          }
          if (attempt === 0) terminal.error(`millrace: ${printable(error.message)}: waiting for it\n`);
          await output.flush();
          await pause(RETRY_MS);
        }
      }
    };
    const decodings = { key: printsKeys ? await decode("key") : null, value: await decode("value") };
    if (plain !== null) return plain(withJson(record, decodings), partition, output);
    output.add(Buffer.from(`${decodedRecordJson(topic, partition, record, decodings)}\n`));
  };
}
