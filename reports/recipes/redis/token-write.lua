-- EVAL <script> 1 account:<account> <token> <attempt> <balance> <debit>
local seen = redis.call('HMGET', KEYS[1], 'token', 'attempt')
if seen[1] ~= ARGV[1] or seen[2] ~= ARGV[2] then
  return 0
end
if redis.call('HEXISTS', KEYS[1], 'debit:' .. ARGV[4]) == 1 then
  return 0
end
redis.call('HSET', KEYS[1], 'balance', ARGV[3], 'debit:' .. ARGV[4], 1)
return 1
