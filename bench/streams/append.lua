-- For wrk: appends a body of BYTES to the streams PREFIX0 to PREFIX(COUNT - 1) in turn.
local requests, sent = {}, 0

function init(arguments)
  local prefix, count, bytes = arguments[1], tonumber(arguments[2]), tonumber(arguments[3])
  for at = 0, count - 1 do
    local headers = { ["Content-Type"] = "application/octet-stream" }
    requests[at] = wrk.format("POST", prefix .. at, headers, string.rep("x", bytes))
  end
  requests.count = count
end

function request()
  sent = sent + 1
  return requests[sent % requests.count]
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  io.write(string.format("result %d %d %d\n", summary.requests, summary.duration, failed))
end
