import { runJobs } from "./queue_jobs.mjs";

console.log(await runJobs(process.argv[2], process.argv[3]));
