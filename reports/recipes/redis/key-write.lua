-- EVAL <script> 1 account:<account> <change> <debit>
if redis.call('HEXISTS', KEYS[1], 'balance') == 0 then
  return redis.error_reply('NOACCOUNT ' .. KEYS[1])
end
if redis.call('HEXISTS', KEYS[1], 'debit:' .. ARGV[2]) == 1 then
  return 0
end
-- An error undoes nothing, so the command that can fail comes first.
redis.call('HINCRBY', KEYS[1], 'balance', ARGV[1])
redis.call('HSET', KEYS[1], 'debit:' .. ARGV[2], 1)
return 1
