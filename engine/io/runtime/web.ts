/** What a node needs of the runtime's HTTP client. Each is loaded by its first call. */
import type * as IdentityProviders from "./identity_provider.ts";
import type * as Web from "../bun/web.ts";
import type * as WebGet from "./web_get.ts";

export function askProvider(url: URL, request: IdentityProviders.ProviderRequest): Promise<string> {
  return (require("./identity_provider.ts") as typeof IdentityProviders).askProvider(url, request);
}

export function getText(url: URL, request: WebGet.GetRequest): Promise<WebGet.TextResponse> {
  return (require("./web_get.ts") as typeof WebGet).getText(url, request);
}

/** The text at a `file:` URL. */
export function readFileAt(url: URL): Promise<string> {
  return (require("../bun/web.ts") as typeof Web).readFileAt(url);
}
