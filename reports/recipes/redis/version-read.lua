-- EVAL <script> 1 account:<account> <debit>
if redis.call('HEXISTS', KEYS[1], 'balance') == 0 then
  return redis.error_reply('NOACCOUNT ' .. KEYS[1])
end
redis.call('HSETNX', KEYS[1], 'version', 0)
return redis.call('HMGET', KEYS[1], 'balance', 'version', 'debit:' .. ARGV[1])
