<?php

declare(strict_types=1);

use Illuminate\Contracts;
use Illuminate\Foundation;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php'; // Debian's php-laravel-framework

// Laravel caches its lists of providers in the source tree by default.
$_ENV['APP_SERVICES_CACHE'] = sys_get_temp_dir() . '/services.php';
$_ENV['APP_PACKAGES_CACHE'] = sys_get_temp_dir() . '/packages.php';

$app = new Foundation\Application(__DIR__);
$app->instance('path.public', __DIR__);
$app->singleton(Contracts\Http\Kernel::class, Foundation\Http\Kernel::class);
$app->singleton(Contracts\Console\Kernel::class, Foundation\Console\Kernel::class);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->afterBootstrapping(Foundation\Bootstrap\LoadConfiguration::class, fn () => config([
    'auth.defaults.guard' => 'web',
    'auth.guards.web' => ['driver' => 'session', 'provider' => 'users'],
    'auth.providers.users' => ['driver' => 'database', 'table' => 'users'],
    'cache.default' => 'database',
    'cache.stores.database' => ['driver' => 'database', 'table' => 'cache'],
    'database.default' => 'pgsql',
    'database.connections.pgsql' => ['driver' => 'pgsql', 'url' => env('DATABASE_URL'), 'schema' => 'public'],
    'database.migrations' => 'migrations',
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'session' => [
        'driver' => 'database', 'table' => 'sessions', 'lifetime' => 120, 'lottery' => [2, 100],
        'cookie' => 'laravel_session', 'path' => '/', 'domain' => null, 'secure' => false, 'expire_on_close' => false,
    ],
    'view' => ['paths' => [], 'compiled' => sys_get_temp_dir()],
]));
$app->booted(function (): void {
    Route::aliasMiddleware('throttle', Illuminate\Routing\Middleware\ThrottleRequests::class);
    Route::middleware([
        Illuminate\Cookie\Middleware\EncryptCookies::class,
        Illuminate\Session\Middleware\StartSession::class,
        Foundation\Http\Middleware\VerifyCsrfToken::class,
    ])->group(__DIR__ . '/routes.php');
});

return $app;
