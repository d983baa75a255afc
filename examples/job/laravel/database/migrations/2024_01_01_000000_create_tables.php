<?php

declare(strict_types=1);

use Illuminate\Database\Migrations\Migration;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\Schema;

return new class extends Migration {
    public function up(): void
    {
        // The first two are those of `artisan cache:table` and `artisan session:table`.
        Schema::create('cache', function (Blueprint $table): void {
            $table->string('key')->primary();
            $table->mediumText('value');
            $table->integer('expiration');
        });
        Schema::create('sessions', function (Blueprint $table): void {
            $table->string('id')->primary();
            $table->foreignId('user_id')->nullable()->index();
            $table->string('ip_address', 45)->nullable();
            $table->text('user_agent')->nullable();
            $table->text('payload');
            $table->integer('last_activity')->index();
        });
        Schema::create('coupons', function (Blueprint $table): void {
            $table->id();
            $table->integer('remaining');
        });
        Schema::create('claims', function (Blueprint $table): void {
            $table->id();
            $table->foreignId('coupon_id')->constrained();
            $table->string('customer');
        });
    }
};
