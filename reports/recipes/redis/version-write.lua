-- EVAL <script> 1 account:<account> <version> <balance> <debit>
if redis.call('HGET', KEYS[1], 'version') ~= ARGV[1] then
  return 0
end
if redis.call('HEXISTS', KEYS[1], 'debit:' .. ARGV[3]) == 1 then
  return 0
end
redis.call('HINCRBY', KEYS[1], 'version', 1)
redis.call('HSET', KEYS[1], 'balance', ARGV[2], 'debit:' .. ARGV[3], 1)
return 1
