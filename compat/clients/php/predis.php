<?php

// Predis in Sentinel mode, with the nodes' Sentinel ports. compat/README.md describes the output.

declare(strict_types=1);

require 'Predis/autoload.php';

$sentinels = array_map(fn (string $it): string => "tcp://$it", explode(',', getenv('ARAKOON_SENTINELS')));
$name = getenv('ARAKOON_NAME');

$connect = function () use ($sentinels, $name): Predis\Client {
    // snippet: Predis, Sentinel port
    $client = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => $name]);
    $client->getConnection()->setSentinelTimeout(0.5);
    $client->getConnection()->setRetryWait(200);
    // end
    return $client;
};
$say = fn (array $fields): int => print(json_encode($fields, JSON_FORCE_OBJECT) . "\n");

// A client that has not written yet sends its reads to a replica, if the Sentinel lists one.
$key = 'predis' . getmypid();
$connect()->set($key, '');
$say(['feature' => 'first read of a new client', 'ok' => $connect()->get($key) === '', 'detail' => '']);

$client = $connect();
[$acknowledged, $failed, $errors, $gap, $last] = [[], [], [], 0.0, microtime(true)];
stream_set_blocking(STDIN, false);
for ($number = 1; fgets(STDIN) === false; $number++) {
    try {
        $client->append($key, "$number;");
    } catch (Predis\PredisException $error) {
        $failed[] = $number;
        $errors[$error::class] = ($errors[$error::class] ?? 0) + 1;
        usleep(10_000);
        $client = $connect();
        continue;
    }
    $acknowledged[] = $number;
    [$gap, $last] = [max($gap, microtime(true) - $last), microtime(true)];
    if (count($acknowledged) === 50) {
        $say(['event' => 'writing']);
    }
}
$found = explode(';', rtrim($client->get($key), ';'));
$say(['failover' => [
    'acknowledged' => count($acknowledged),
    'lost' => count(array_diff($acknowledged, $found)),
    'failed' => count($failed),
    'failed_but_applied' => count(array_intersect($failed, $found)),
    'applied_twice' => count($found) - count(array_unique($found)),
    'gap_ms' => (int) ($gap * 1000),
    'errors' => $errors,
]]);
