<?php

declare(strict_types=1);

use Illuminate\Database\Query\Builder;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;

$claim = fn (Builder $query) => DB::transaction(function () use ($query) {
    $customer = session('customer') ?? abort(401);
    $coupon = $query->first() ?? abort(404);
    if ($coupon->remaining === 0) {
        return response(['error' => 'used up'], 409);
    }
    DB::table('coupons')->where('id', $coupon->id)->update(['remaining' => $coupon->remaining - 1]);
    DB::table('claims')->insert(['coupon_id' => $coupon->id, 'customer' => $customer]);
    return response(['remaining' => $coupon->remaining - 1], 201);
});

Route::get('/visit/{customer}', function (string $customer) {
    session(['customer' => $customer]);
    return ['csrf' => csrf_token()];
});
Route::middleware('throttle:60,1')->group(function () use ($claim): void {
    Route::post('/coupons/{id}/claim', fn (int $id) => $claim(DB::table('coupons')->where('id', $id)->lockForUpdate()));
    Route::post('/coupons/{id}/claim-unlocked', fn (int $id) => $claim(DB::table('coupons')->where('id', $id)));
});
