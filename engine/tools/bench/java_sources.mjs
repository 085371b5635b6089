// As texts they are part of every bundle, and of the single executable, which has no files around it.
import latencies from "./jvm/Latencies.java" with { type: "text" };
import request from "./jvm/Request.java" with { type: "text" };
import workload from "./jvm/Workload.java" with { type: "text" };

export const JAVA_SOURCES = {
  "jvm/Latencies.java": latencies,
  "jvm/Request.java": request,
  "jvm/Workload.java": workload,
};
