<?php

// Fencepost adapter for Symfony's Lock with a RedisStore on phpredis. It does not renew by itself.

declare(strict_types=1);

use Symfony\Component\Lock\Exception\ExceptionInterface;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Lock\Store\RedisStore;

ini_set('display_errors', 'stderr');
// The library comes from Composer in the current directory, or else from Debian.
if (is_dir('vendor/symfony/lock')) {
    require 'vendor/autoload.php';
    $version = Composer\InstalledVersions::getPrettyVersion('symfony/lock');
} else {
    require 'Symfony/Component/Lock/autoload.php';
    $version = strtok((string) shell_exec('dpkg-query --show --showformat=\${Version} php-symfony-lock'), '+-');
}

function acquire(LockInterface $lock, int $waitMs, int $retryMs): bool
{
    // A blocking acquire has no timeout.
    $deadline = hrtime(true) + $waitMs * 1_000_000;
    while (!$lock->acquire()) {
        if (hrtime(true) + $retryMs * 1_000_000 > $deadline) {
            return false;
        }
        usleep($retryMs * 1000);
    }
    return true;
}

while (($line = fgets(STDIN)) !== false) {
    $request = json_decode($line, true, flags: JSON_THROW_ON_ERROR);
    $response = ['id' => $request['id'], 'outcome' => 'ok'];
    try {
        if ($request['op'] === 'setup') {
            $setup = $request;
            $redis = new Redis();
            $factory = new LockFactory(new RedisStore($redis));
            // With autoRelease, discarding this lock at the next setup would call a server that may be gone.
            $lock = $factory->createLock($setup['lock'], $setup['lease_ms'] / 1000, autoRelease: false);
            $response += ['protocol' => 1, 'library' => 'symfony/lock ' . ltrim($version, 'v')];
            $response += ['check' => true, 'extend' => true];
        }
        // Once it has failed to reconnect, phpredis leaves that to the application.
        if ($request['op'] !== 'ping' && !$redis->isConnected()) {
            $url = parse_url($setup['endpoints'][0]);
            $redis->connect($url['host'], $url['port'], 5.0, null, 0, 5.0);
        }
        if ($request['op'] === 'acquire') {
            $response['outcome'] = acquire($lock, $request['wait_ms'], $setup['retry_ms']) ? 'ok' : 'fail';
        } elseif ($request['op'] === 'check') {
            $response['outcome'] = $lock->isAcquired() ? 'ok' : 'fail';
        } elseif ($request['op'] === 'extend') {
            $lock->refresh($request['lease_ms'] / 1000);
        } elseif ($request['op'] === 'release') {
            $lock->release();
        }
    } catch (ExceptionInterface | RedisException $error) {
        $text = trim($error->getMessage() . ' ' . $error->getPrevious()?->getMessage());
        $response = ['outcome' => 'info', 'error' => $text] + $response;
    }
    echo json_encode($response, JSON_INVALID_UTF8_SUBSTITUTE), "\n";
}
