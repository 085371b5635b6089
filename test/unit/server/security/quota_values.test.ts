import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { planClientQuotas } from "../../../../engine/server/security/client_quotas.ts";
import { bootstrapped, planContext } from "../../../support/images.ts";

test.each([Infinity, NaN])("a quota cannot be %p", (value) => {
  const entity = [{ entityType: "user", entityName: "alice" }];
  const ops = [{ key: "request_percentage", value, remove: false }];
  expect(planClientQuotas(planContext(bootstrapped().image), [{ entity, ops }])).toMatchObject({
    records: [],
    results: [
      { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: "Quota request_percentage must be a finite number" },
    ],
  });
});
