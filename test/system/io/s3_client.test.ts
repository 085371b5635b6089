import { S3_CLIENT, s3ClientContract } from "../../support/objects/s3_client_contract.ts";

s3ClientContract([process.execPath, S3_CLIENT]);
