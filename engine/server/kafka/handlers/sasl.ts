/**
 * SaslHandshake (17), SaslAuthenticate (36): advertised everywhere, as Kafka does, and refused with
 * ILLEGAL_SASL_STATE where nobody logs in, or not now. `Guard` knows.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { saslHandshakeRequest, saslHandshakeResponse } from "../../../core/wire/api/17_sasl_handshake.ts";
import {
  saslAuthenticateRequest, saslAuthenticateResponse,
} from "../../../core/wire/api/36_sasl_authenticate.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";

export const saslHandshake = sharedApi(
  findApi(saslHandshakeRequest.apiKey),
  saslHandshakeRequest,
  saslHandshakeResponse,
  ({ mechanism }, { caller: { login }, version }) =>
    login?.handshake(mechanism, version) ?? { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] },
);

export const saslAuthenticate = sharedApi(
  findApi(saslAuthenticateRequest.apiKey),
  saslAuthenticateRequest,
  saslAuthenticateResponse,
  ({ authBytes }, { caller: { login } }) => login?.authenticate(authBytes) ?? {
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage: "SaslAuthenticate request received after successful authentication",
    authBytes: new Uint8Array(0),
  },
);
