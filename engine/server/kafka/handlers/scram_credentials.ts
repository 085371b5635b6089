/**
 * DescribeUserScramCredentials (50), AlterUserScramCredentials (51), version 0: credentials are stored and
 * told without their keys (KIP-554).
 */
import { describeScramUsers, planScramCredentials } from "../../security/scram_credentials.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  describeUserScramCredentialsRequest,
  describeUserScramCredentialsResponse,
} from "../../../core/wire/api/50_describe_user_scram_credentials.ts";
import {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../core/wire/api/51_alter_user_scram_credentials.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";
import { requestTurn } from "../turns.ts";

export const describeUserScramCredentials = sharedApi(
  findApi(describeUserScramCredentialsRequest.apiKey),
  describeUserScramCredentialsRequest,
  describeUserScramCredentialsResponse,
  async ({ users }, call) => ({
    errorCode: ErrorCode.NONE,
    errorMessage: "",
    results: await requestTurn(call.services.clock).finish(describeScramUsers(call.services.store.image, users)),
  }),
);

export const alterUserScramCredentials = sharedApi(
  findApi(alterUserScramCredentialsRequest.apiKey),
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
  async ({ deletions, upsertions }, call) => ({
    results: await call.services.store.change((context) =>
      planScramCredentials(context, deletions, upsertions)),
  }),
);
