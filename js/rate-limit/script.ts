// The script that makes a decision, by the database's clock. Times are in milliseconds.
//
//   KEYS[1]   the identifier's key
//   ARGV      the cost, 1 to count it or 0 to check it, and then the algorithm, limit and window of each rule
//   reply     the time until the cost fits (0 if it is allowed), and then for each rule the remaining quota and the
//             time until that grows
//
// The key holds one list per rule, in MessagePack. One key makes several rules atomic on a cluster, and the single SET
// means that a decision that fails has counted nothing.
//
//   sliding window   expiry, count, expiry, count, …   Oldest first. The requests of one slice of the window share an
//                                                      entry, which expires with the last of them
//   fixed window     expiry, count
//   token bucket     time, used tokens, credit         Each millisecond earns `limit` credits, and a token costs
//                                                      `window` of them, so no fractions are lost to rounding
//
// The time of the last write follows the lists. Older keys lack it. If the clock is behind that time, it was set back,
// and the time that has really passed is unknown:
//
//   by less than a rule's window   The list moves back with the clock, as if no time had passed, so no quota is gained
//   by a window or more            The list is dropped, as it is when the clock jumps forward that far
//
// The result is stored even by a refusal or a check. Otherwise, no time would pass until the clock had caught up.
//
// A full database refuses SET, unless the script has already written. PEXPIRE is such a write, so existing counters
// keep counting, while new ones fail. The `allow-oom` flag would let new ones grow the database without bound.
//
// The source is sent with every call. EVALSHA would take a second call whenever a Durable Object has hibernated.
import { WRITES_DECLARED_KEYS } from "../client/core/declared-keys.js";

/** The algorithms' names in the script and in keys. A change that the previous release would misread needs new ones. */
export const ALGORITHM_CODES = { "sliding-window": "s", "fixed-window": "f", "token-bucket": "b" } as const;

/** Bounds the size of a sliding window. Quota returns late by at most one slice. */
export const SLICES = 60;

/** The reply of the script. */
export type Decision = readonly [waitMs: number, ...quotas: number[]];

export const DECIDE: string = `${WRITES_DECLARED_KEYS}local floor, max = math.floor, math.max
local time = redis.call('TIME')
local now = time[1] * 1000 + floor(time[2] / 1000)
local cost = tonumber(ARGV[1])
local stored = redis.call('GET', KEYS[1])
local states = stored and cmsgpack.unpack(stored) or {}

local function moveBack(rule, state, step)
  if step >= rule.window or #state == 0 then return {} end
  for at = 1, rule.kind == 'b' and 1 or #state, 2 do state[at] = state[at] - step end
  return state
end

local function advance(rule, state)
  if rule.kind == 'b' then
    local credit = (state[3] or 0) + (now - (state[1] or now)) * rule.limit
    rule.used = max((state[2] or 0) - floor(credit / rule.window), 0)
    return { now, rule.used, rule.used > 0 and credit % rule.window or 0 }
  end
  local first = 1
  for at = 1, #state, 2 do
    if state[at] > now then rule.used = rule.used + state[at + 1] else first = at + 2 end
  end
  return first == 1 and state or { unpack(state, first) }
end

local function timeToFree(rule, state, amount)
  if amount > rule.used then return rule.window end
  if rule.kind == 'b' then return math.ceil((amount * rule.window - state[3]) / rule.limit) end
  for at = 1, #state, 2 do
    amount = amount - state[at + 1]
    if amount <= 0 then return state[at] - now end
  end
end

local function count(rule, state)
  rule.used = rule.used + cost
  local last, expiry, slice = #state - 1, now + rule.window, rule.window / ${SLICES}
  if rule.kind ~= 's' then
    state[1], state[2] = state[1] or expiry, rule.used
  elseif last > 0 and floor(expiry / slice) <= floor(state[last] / slice) then
    state[last], state[last + 1] = max(state[last], expiry), state[last + 1] + cost
  else
    state[last + 2] = expiry
    state[last + 3] = cost
  end
end

local rules = {}
for i = 1, (#ARGV - 2) / 3 do
  rules[i] = { kind = ARGV[3 * i], limit = tonumber(ARGV[3 * i + 1]), window = tonumber(ARGV[3 * i + 2]), used = 0 }
  states[i] = states[i] or {}
end
local step = (states[#rules + 1] or 0) - now
states[#rules + 1] = now

local wait = 0
for i, rule in ipairs(rules) do
  if step > 0 then states[i] = moveBack(rule, states[i], step) end
  states[i] = advance(rule, states[i])
  local excess = cost - (rule.limit - rule.used)
  if excess > 0 then wait = max(wait, 1, timeToFree(rule, states[i], excess)) end
end
local counts = wait == 0 and cost > 0 and ARGV[2] == '1'
local reply, ttl = { wait }, 1
for i, rule in ipairs(rules) do
  if counts then count(rule, states[i]) end
  if rule.used > 0 then ttl = max(ttl, timeToFree(rule, states[i], rule.used)) end
  reply[2 * i] = rule.limit - rule.used
  reply[2 * i + 1] = rule.used > 0 and timeToFree(rule, states[i], 1) or 0
end
if (counts or step > 0) and redis.pcall('SET', KEYS[1], cmsgpack.pack(states), 'PX', ttl).err then
  if stored then redis.call('PEXPIRE', KEYS[1], ttl) end
  redis.call('SET', KEYS[1], cmsgpack.pack(states), 'PX', ttl)
end
return reply`;
