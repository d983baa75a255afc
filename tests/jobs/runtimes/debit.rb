# frozen_string_literal: true

# Debits with a driver that waits in C.
require 'pg'

connection = PG.connect
connection.transaction do
  balance = connection.exec('SELECT balance FROM accounts WHERE id = 1').getvalue(0, 0).to_i # read
  connection.exec_params('UPDATE accounts SET balance = $1 WHERE id = 1', [balance - 10]) # write
end
