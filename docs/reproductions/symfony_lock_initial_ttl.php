<?php

// Symfony Lock: a client that dies inside acquire() leaves a lock of 300 s, whatever TTL it asked for. Exits with 0
// only if so.
// Usage: apt install php-symfony-lock php-redis; php symfony_lock_initial_ttl.php REDIS_PORT

declare(strict_types=1);

use Psr\Log\AbstractLogger;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

require 'Symfony/Component/Lock/autoload.php';

function connect(int $port): Redis
{
    $redis = new Redis();
    $redis->connect('127.0.0.1', $port);
    return $redis;
}

$port = (int) $argv[1];
$name = bin2hex(random_bytes(16));

if (pcntl_fork() === 0) {
    $factory = new LockFactory(new RedisStore(connect($port)));
    // acquire() logs between its two requests, which is the moment for the crash.
    $factory->setLogger(new class extends AbstractLogger {
        public function log(mixed $level, mixed $message, array $context = []): void
        {
            posix_kill(getmypid(), SIGKILL);
        }
    });
    $factory->createLock($name, 1.0)->acquire();
    exit(1);
}
pcntl_wait($status);
echo "A asks for a TTL of 1 s, and is killed inside acquire()\n";

sleep(3);
$redis = connect($port);
$isFree = (new LockFactory(new RedisStore($redis)))->createLock($name, 1.0)->acquire();
if (!pcntl_wifsignaled($status) || $isFree) {
    fwrite(STDERR, "not reproduced: the lock has expired\n");
    exit(1);
}
echo "3 s later B is refused, and the lock has {$redis->ttl($name)} s left\n";
