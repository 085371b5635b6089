/** Loads the AWS SDK's credential providers, which the library-only package does not install. */
import type * as Container from "@aws-sdk/credential-provider-http";
import type * as Profile from "@aws-sdk/credential-provider-ini";
import type * as WebIdentity from "@aws-sdk/credential-provider-web-identity";
import type * as Instance from "@smithy/credential-provider-imds";

interface Providers {
  "@aws-sdk/credential-provider-http": typeof Container;
  "@aws-sdk/credential-provider-ini": typeof Profile;
  "@aws-sdk/credential-provider-web-identity": typeof WebIdentity;
  "@smithy/credential-provider-imds": typeof Instance;
}

/** If the package is missing, the error says how to install it. */
export function awsProvider<Name extends keyof Providers>(name: Name): Providers[Name] {
  // Bundlers need literal names, and accept a missing package only directly within a `try`.
  try {
    switch (name) {
      case "@aws-sdk/credential-provider-http":
        return require("@aws-sdk/credential-provider-http") as Providers[Name];
      case "@aws-sdk/credential-provider-ini":
        return require("@aws-sdk/credential-provider-ini") as Providers[Name];
      case "@aws-sdk/credential-provider-web-identity":
        return require("@aws-sdk/credential-provider-web-identity") as Providers[Name];
      default:
        return require("@smithy/credential-provider-imds") as Providers[Name];
    }
  } catch (cause) {
    // Error codes differ between runtimes and bundlers. A path inside the package means that it is there but broken.
    const [line = ""] = String((cause as Error).message).split("\n");
    if (!line.includes(name) || line.includes(`${name}/`)) throw cause;
    const advice = `run \`npm install ${name}\` and restart, or use an access key`;
    throw new Error(`an optional package is not installed: ${advice}`, { cause });
  }
}
