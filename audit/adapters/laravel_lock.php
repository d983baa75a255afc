<?php

// Fencepost adapter for Laravel's Cache::lock() with the Redis store on phpredis. It does not renew.

declare(strict_types=1);

use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\Lock;
use Illuminate\Redis\RedisManager;

ini_set('display_errors', 'stderr');
// The library comes from Composer in the current directory, or else from Debian.
if (is_dir('vendor/illuminate/cache')) {
    require 'vendor/autoload.php';
    $version = Composer\InstalledVersions::getPrettyVersion('illuminate/cache');
} else {
    require 'Illuminate/Cache/autoload.php';
    $version = strtok((string) shell_exec('dpkg-query --show --showformat=\${Version} php-illuminate-cache'), '+-');
}

function acquire(Lock $lock, int $waitMs, int $retryMs): bool
{
    // block() waits only for whole seconds.
    $deadline = hrtime(true) + $waitMs * 1_000_000;
    while (!$lock->get()) {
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
            $seconds = (int) ceil($setup['lease_ms'] / 1000);
            $url = parse_url($setup['endpoints'][0]);
            $server = ['host' => $url['host'], 'port' => $url['port'], 'timeout' => 5.0, 'read_timeout' => 5.0];
            $store = new RedisStore(new RedisManager(null, 'phpredis', ['default' => $server]));
            $lock = $store->lock($setup['lock'], $seconds);
            $response += ['protocol' => 1, 'library' => 'illuminate/cache ' . ltrim($version, 'v')];
        } elseif ($request['op'] === 'acquire') {
            $isGranted = acquire($lock, $request['wait_ms'], $setup['retry_ms']);
            $response = ($isGranted ? ['lease_ms' => $seconds * 1000] : ['outcome' => 'fail']) + $response;
        } elseif ($request['op'] === 'release') {
            $response['outcome'] = $lock->release() ? 'ok' : 'fail';
        }
    } catch (RedisException $error) {
        $response = ['outcome' => 'info', 'error' => $error->getMessage()] + $response;
    }
    echo json_encode($response, JSON_INVALID_UTF8_SUBSTITUTE), "\n";
}
