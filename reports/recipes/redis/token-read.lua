-- EVAL <script> 1 account:<account> <token> <attempt> <debit>
local seen = redis.call('HMGET', KEYS[1], 'token', 'attempt')
local ahead = tonumber(ARGV[1]) - tonumber(seen[1])
if ahead < 0 or (ahead == 0 and tonumber(ARGV[2]) <= tonumber(seen[2])) then
  return false
end
redis.call('HSET', KEYS[1], 'token', ARGV[1], 'attempt', ARGV[2])
return redis.call('HMGET', KEYS[1], 'balance', 'debit:' .. ARGV[3])
