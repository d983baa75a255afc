// ShedLock on Redis: an expired holder overwrites and deletes the next holder's lock.
// Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' ShedLockRedisOwner.java REDIS_PORT
// JARS holds the dependencies of audit/adapters/java/shedlock/pom.xml.

import io.lettuce.core.RedisClient;
import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.redis.lettuce.LettuceLockProvider;

final class ShedLockRedisOwner {
    private static final String NAME = UUID.randomUUID().toString();

    public static void main(String[] args) throws InterruptedException {
        try (var redis = RedisClient.create("redis://127.0.0.1:" + args[0])) {
            var a = new LettuceLockProvider(redis.connect());
            var b = new LettuceLockProvider(redis.connect());
            var c = new LettuceLockProvider(redis.connect());

            var expired = a.lock(seconds(1)).orElseThrow();
            Thread.sleep(1200);
            b.lock(seconds(60)).orElseThrow();
            require(c.lock(seconds(60)).isEmpty(), "B's lock does not exclude C");
            System.out.println("A's lease expires, and B acquires the lock for 60 s");

            var extended = expired.extend(Duration.ofSeconds(1), Duration.ZERO);
            require(extended.isPresent(), "A's extension was refused");
            System.out.println("A's extension succeeds while B holds the lock");

            Thread.sleep(1200);
            require(c.lock(seconds(60)).isPresent(), "B's lock has survived");
            System.out.println("That extension expires, and C acquires the lock for 60 s during B's lease");

            extended.orElseThrow().unlock();
            require(a.lock(seconds(1)).isPresent(), "C's lock has survived");
            System.out.println("A's release deletes C's lock, and A acquires it during C's lease");
        }
    }

    private static LockConfiguration seconds(int lease) {
        return new LockConfiguration(Instant.now(), NAME, Duration.ofSeconds(lease), Duration.ZERO);
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println(otherwise);
            System.exit(1);
        }
    }
}
