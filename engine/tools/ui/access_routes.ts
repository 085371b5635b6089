import { changeAcls, listAcls, planAcls } from "./acls.ts";
import type { AccessApi } from "./browser/access_api.ts";
import type { ApiRequest } from "./browser/api.ts";
import { count, name } from "./route.ts";
import type { Routes, SessionCall } from "./route.ts";
import { listOf, oneOf, record, text, truth } from "./shapes.ts";

const word = text(32);
const aclChange = {
  action: oneOf("add", "remove"),
  type: word,
  name,
  pattern: word,
  principal: name,
  host: name,
  operations: listOf(word, 16),
  permission: word,
};

export const LOGIN = record<ApiRequest<"login">>({ user: text(1024), password: text(1024), mechanism: text(64) });

export const ACCESS_ROUTES: Routes<Exclude<keyof AccessApi, SessionCall>> = {
  acls: { kind: "look", serve: listAcls, fields: { filter: name, type: word, skip: count } },
  planAcls: { kind: "look", serve: planAcls, fields: aclChange },
  changeAcls: { kind: "change", serve: changeAcls, fields: { ...aclChange, acceptsLockout: truth } },
};
