/**
 * DescribeClientQuotas (48), AlterClientQuotas (49), versions 0-1: quotas of users, client ids and addresses
 * are stored and told (KIP-546). What they do is in quotas/client_quotas.ts.
 */
import { describeClientQuotas as describe, planClientQuotas } from "../../security/client_quotas.ts";
import {
  describeClientQuotasRequest,
  describeClientQuotasResponse,
} from "../../../core/wire/api/48_describe_client_quotas.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../core/wire/api/49_alter_client_quotas.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";
import { requestTurn } from "../turns.ts";

export const describeClientQuotas = sharedApi(
  findApi(describeClientQuotasRequest.apiKey),
  describeClientQuotasRequest,
  describeClientQuotasResponse,
  (request, call) => requestTurn(call.services.clock).finish(describe(call.services.store.image, request)),
);

export const alterClientQuotas = sharedApi(
  findApi(alterClientQuotasRequest.apiKey),
  alterClientQuotasRequest,
  alterClientQuotasResponse,
  async ({ entries, validateOnly }, { services: { store } }) => ({
    entries: await store.change((context) => planClientQuotas(context, entries), { validateOnly }),
  }),
);
