-- EVAL <script> 1 account:<account> <token> <attempt> <debit>
if redis.call('HEXISTS', KEYS[1], 'balance') == 0 then
  return redis.error_reply('NOACCOUNT ' .. KEYS[1])
end
-- Compare the digits, because Lua rounds numbers above 2^53.
local function less(a, b) return #a < #b or (#a == #b and a < b) end
local token = redis.call('HGET', KEYS[1], 'token') or '0'
local attempt = redis.call('HGET', KEYS[1], 'attempt') or '0'
if less(ARGV[1], token) or ARGV[1] == token and not less(attempt, ARGV[2]) then
  return false
end
redis.call('HSET', KEYS[1], 'token', ARGV[1], 'attempt', ARGV[2])
local applied = redis.call('HEXISTS', KEYS[1], 'debit:' .. ARGV[3]) == 1
return {redis.call('HGET', KEYS[1], 'balance'), applied}
