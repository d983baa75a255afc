<?php

/**
 * Reports the stack of a PHP process, as `stacks.rs` describes. It is the `auto_prepend_file`.
 */

declare(strict_types=1);

(static function (): void {
    // Laravel's `artisan serve` starts the server that this variable names.
    foreach (['PHP_BINARY' => __DIR__ . '/bin/php', 'FENCEPOST_PHP' => PHP_BINARY] as $name => $value) {
        putenv("$name=" . $_SERVER[$name] = $value);
    }

    $report = static function (): void {
        $question = __DIR__ . '/' . getmypid() . '.question';
        $rows = '';
        $calls = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS);
        foreach ($calls as $index => $call) {
            // Each entry has the place of a call, and the next one the function that contains that place.
            $function = $calls[$index + 1]['function'] ?? '';
            $rows .= isset($call['file']) ? "{$call['file']}\t{$call['line']}\t$function\n" : '';
        }
        if (is_file($question)) {
            file_put_contents(file($question, FILE_IGNORE_NEW_LINES)[0], $rows);
            unlink($question);
        }
    };

    // A handler of pcntl would run only after the driver has returned, when PHP may be on the next line.
    if (extension_loaded('ffi')) {
        $urgent = 23;
        $libc = FFI::cdef('typedef void (*handler)(int); handler signal(int, handler);');
        $libc->signal($urgent, $report);
        // A server outlives the request, but the handler does not. The job's own shutdown functions go first.
        register_shutdown_function('register_shutdown_function', fn () => $libc->signal($urgent, null));
    }
})();

// The job may have such a file too.
foreach (array_reverse([php_ini_loaded_file(), ...explode(",\n", trim((string) php_ini_scanned_files()))]) as $ini) {
    $prepended = $ini ? parse_ini_file($ini)['auto_prepend_file'] ?? '' : '';
    if ($prepended !== '' && $prepended !== __FILE__) {
        require_once $prepended;
        break;
    }
}
unset($ini, $prepended);
