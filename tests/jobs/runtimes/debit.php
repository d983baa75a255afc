<?php

// Debits in statements whose results are not used, after each of which PHP is at once on the next line.

declare(strict_types=1);

$database = new PDO('pgsql:');
$database->beginTransaction();
$read = $database->prepare('SELECT balance FROM accounts WHERE id = 1');
$read->execute(); // read
$balance = $read->fetchColumn() - 10;
$database->exec("UPDATE accounts SET balance = $balance WHERE id = 1"); // write
$database->commit();
