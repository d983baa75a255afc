// Spring Integration: after a failed unlock(), RedisLockRegistry goes on renewing the lock.
// Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' SpringRedisRenewal.java REDIS_PORT
// JARS holds the dependencies of audit/adapters/java/spring-integration/pom.xml.

import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.data.redis.RedisConnectionFailureException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

final class SpringRedisRenewal {
    public static void main(String[] args) throws InterruptedException {
        var outage = new AtomicBoolean();
        var connections = new LettuceConnectionFactory("127.0.0.1", Integer.parseInt(args[0])) {
            @Override
            public RedisConnection getConnection() {
                if (outage.get()) {
                    throw new RedisConnectionFailureException("injected connection failure");
                }
                return super.getConnection();
            }
        };
        connections.afterPropertiesSet();
        var scheduler = new ThreadPoolTaskScheduler();
        scheduler.initialize();
        String prefix = UUID.randomUUID().toString();
        var registry = new RedisLockRegistry(connections, prefix, Duration.ofSeconds(2));
        registry.setRenewalTaskScheduler(scheduler);
        var a = registry.obtain("job");
        var b = new RedisLockRegistry(connections, prefix).obtain("job");

        a.lock();
        outage.set(true);
        require(errorOf(a::unlock) instanceof RedisConnectionFailureException, "A's release has not failed");
        outage.set(false);
        require(errorOf(a::unlock) instanceof IllegalStateException, "A can repeat its release");
        System.out.println("A's unlock() fails, and a second one is refused because A no longer owns the lock");

        require(!b.tryLock(8, TimeUnit.SECONDS), "A's lock has expired");
        scheduler.shutdown();
        require(b.tryLock(8, TimeUnit.SECONDS), "the lock has outlived A's renewal");
        System.out.println("B waits for four leases, and acquires the lock only after A's scheduler is shut down");
        System.exit(0);
    }

    private static RuntimeException errorOf(Runnable call) {
        try {
            call.run();
            return null;
        } catch (RuntimeException error) {
            return error;
        }
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println(otherwise);
            System.exit(1);
        }
    }
}
