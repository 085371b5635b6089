/**
 * InitProducerId (22), versions 0-5 (6 is unstable and not advertised): an id for an idempotent
 * producer, or the producer of a transactional id.
 *
 * - Without a transactional id: a new id with epoch 0 each time, from a block that the metadata log
 *   recorded before its first use.
 * - With one: its producer id with the next epoch, which fences producers before. A transaction that is
 *   open is aborted first: CONCURRENT_TRANSACTIONS, come again. From version 3 on the producer may say
 *   who it is (KIP-360); id and epoch go together, or it is INVALID_REQUEST, as an empty transactional
 *   id is. PRODUCER_FENCED is INVALID_PRODUCER_EPOCH below version 4.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID } from "../../../core/model/record_batch.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../core/wire/api/22_init_producer_id.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { fencedFor } from "./transaction_codes.ts";

type Request = ValueOf<typeof initProducerIdRequest>;
type Response = AnswerOf<typeof initProducerIdResponse>;

const FENCED_SINCE_VERSION = 4;

export const initProducerId = servedApi(
  findApi(initProducerIdRequest.apiKey),
  initProducerIdRequest,
  initProducerIdResponse,
  handle,
);

function handle(request: Request, call: Call): Response | Promise<Response> {
  const { producerEpoch, producerId, transactionalId } = request;
  const hasId = producerId !== NO_PRODUCER_ID;
  if (hasId !== (producerEpoch !== NO_PRODUCER_EPOCH)) return failed(ErrorCode.INVALID_REQUEST);
  if (transactionalId === null) return allocate(call);
  return initTransactional(request, transactionalId, call);
}

async function initTransactional(request: Request, transactionalId: string, call: Call): Promise<Response> {
  const { producerEpoch, producerId, transactionTimeoutMs } = request;
  const { errorCode, ...producer } = await call.services.transactions.initProducerId({
    transactionalId,
    timeoutMs: transactionTimeoutMs,
    expected: producerId === NO_PRODUCER_ID ? null : { producerId, producerEpoch },
  });
  return { errorCode: fencedFor(errorCode, call.version, FENCED_SINCE_VERSION), ...producer };
}

async function allocate(call: Call): Promise<Response> {
  try {
    const producerId = await call.services.store.allocateProducerId();
    return { errorCode: ErrorCode.NONE, producerId, producerEpoch: 0 };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    call.services.logger.warn(`no producer id: ${error.message}`);
    // Clients ask again after this one; a storage error they would take for the end.
    return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE);
  }
}

function failed(errorCode: ErrorCode): Response {
  return { errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH };
}
