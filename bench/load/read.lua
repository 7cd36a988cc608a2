-- Catch-up reads of streams at random, from their beginnings.
-- wrk -s read.lua URL -- PREFIX STREAMS ENCODING
local requests = {}

function init(args)
  for n = 0, tonumber(args[2]) - 1 do
    requests[n + 1] = wrk.format("GET", args[1] .. "s" .. n, { ["Accept-Encoding"] = args[3] })
  end
  math.randomseed(1)
end

function request()
  return requests[math.random(#requests)]
end
