-- EVAL <script> 1 account:<account> <debit>
if redis.call('HEXISTS', KEYS[1], 'balance') == 0 then
  return redis.error_reply('NOACCOUNT ' .. KEYS[1])
end
redis.call('HSETNX', KEYS[1], 'version', 0)
local seen = redis.call('HMGET', KEYS[1], 'balance', 'version')
local applied = redis.call('HEXISTS', KEYS[1], 'debit:' .. ARGV[1]) == 1
return {seen[1], seen[2], applied}
