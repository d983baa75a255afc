package fencepost;

import com.zaxxer.hikari.HikariDataSource;
import io.lettuce.core.RedisClient;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import net.javacrumbs.shedlock.provider.redis.lettuce.LettuceLockProvider;
import org.springframework.jdbc.core.JdbcTemplate;

/** The adapter for ShedLock's JdbcTemplate and Lettuce providers. The lease is {@code lockAtMostFor}. */
public final class ShedLockAdapter implements Client {
    private static final String TABLE = """
            CREATE TABLE IF NOT EXISTS shedlock (
                name VARCHAR(64) PRIMARY KEY,
                lock_until TIMESTAMP NOT NULL,
                locked_at TIMESTAMP NOT NULL,
                locked_by VARCHAR(255) NOT NULL)""";

    private final Setup setup;
    private final LockProvider provider;
    private final Runnable disconnect;

    private ShedLockAdapter(Setup setup, LockProvider provider, Runnable disconnect) {
        this.setup = setup;
        this.provider = provider;
        this.disconnect = disconnect;
        // Keeps class loading out of the first acquire, which is timed.
        tryLock(setup.lock() + "-warm-up-" + setup.client(), Duration.ofMinutes(1)).ifPresent(SimpleLock::unlock);
    }

    /** Serves the library that the only argument names. */
    public static void main(String[] args) {
        Protocol.serve(setup -> switch (args[0]) {
            case "shedlock-jdbc" -> jdbc(setup, false);
            case "shedlock-jdbc-db-time" -> jdbc(setup, true);
            case "shedlock-redis" -> redis(setup, false);
            case "shedlock-redis-safe-update" -> redis(setup, true);
            default -> throw new IllegalArgumentException("unknown library: " + args[0]);
        });
    }

    private static Client jdbc(Setup setup, boolean dbTime) {
        HikariDataSource pool = openDatabase(setup.endpoints().get(0));
        var configuration = JdbcTemplateLockProvider.Configuration.builder()
                .withJdbcTemplate(new JdbcTemplate(pool))
                // The default is the host name, and each client stands for a different host.
                .withLockedByValue("host-" + setup.client());
        if (dbTime) {
            configuration.usingDbTime();
        }
        return new ShedLockAdapter(setup, new JdbcTemplateLockProvider(configuration.build()), pool::close);
    }

    private static Client redis(Setup setup, boolean safeUpdate) {
        var redis = RedisClient.create(setup.endpoints().get(0).toString());
        var provider = new LettuceLockProvider(redis.connect(), "default", safeUpdate);
        return new ShedLockAdapter(setup, provider, redis::shutdown);
    }

    private static HikariDataSource openDatabase(URI url) {
        String[] credentials = url.getUserInfo().split(":", 2);
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath());
        pool.setUsername(credentials[0]);
        pool.setPassword(credentials[1]);
        // The default of ten idle connections for each client would exhaust a shared server.
        pool.setMinimumIdle(1);
        // IF NOT EXISTS alone can fail when two clients start together.
        new JdbcTemplate(pool).execute("DO $$ BEGIN PERFORM pg_advisory_xact_lock(0); " + TABLE + "; END $$");
        return pool;
    }

    @Override
    public String library() {
        return "ShedLock " + Client.version("net.javacrumbs.shedlock", "shedlock-core");
    }

    @Override
    public Map<String, Boolean> features() {
        // KeepAliveLockProvider would renew, but it refuses a lease of under 30 s.
        return Map.of("extend", true, "threads", true, "names", true, "renews", false);
    }

    @Override
    public Lock lock(String name) {
        return new TaskLock(name);
    }

    @Override
    public void close() {
        disconnect.run();
    }

    private Optional<SimpleLock> tryLock(String name, Duration lease) {
        return provider.lock(new LockConfiguration(ClockProvider.now(), name, lease, Duration.ZERO));
    }

    /** The lock of one task. Threads share the provider, and each keeps its own grant, as runs of a task do. */
    private final class TaskLock implements Lock {
        private final String name;
        private final ThreadLocal<Optional<SimpleLock>> grant = ThreadLocal.withInitial(Optional::empty);

        TaskLock(String name) {
            this.name = name;
        }

        @Override
        public boolean acquire(Duration wait) throws InterruptedException {
            // ShedLock never waits, so each attempt stands for one scheduled run.
            long deadline = System.nanoTime() + wait.toNanos();
            do {
                Optional<SimpleLock> attempt = tryLock(name, setup.lease());
                if (attempt.isPresent()) {
                    grant.set(attempt);
                    return true;
                }
                Thread.sleep(setup.retry().toMillis());
            } while (System.nanoTime() - deadline < 0);
            return false;
        }

        @Override
        public boolean extend(Duration lease) {
            // Even a refused extension invalidates the previous SimpleLock.
            grant.set(grant.get().flatMap(held -> held.extend(lease, Duration.ZERO)));
            return grant.get().isPresent();
        }

        @Override
        public boolean release() {
            Optional<SimpleLock> held = grant.get();
            grant.remove();
            held.ifPresent(SimpleLock::unlock);
            return held.isPresent();
        }
    }
}
