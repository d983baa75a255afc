package fencepost;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Deque;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.jdbc.lock.DefaultLockRepository;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.integration.leader.AbstractCandidate;
import org.springframework.integration.leader.Context;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/**
 * The adapter for Spring Integration's JDBC and Redis lock registries, and for its leader election on either.
 * It calls the beans' lifecycle methods in place of an application context.
 */
public final class SpringIntegrationAdapter implements Client {
    private static final int HEARTBEATS_PER_LEASE = 4;
    private static final String TABLE = """
            CREATE TABLE IF NOT EXISTS int_lock (
                lock_key CHAR(36) NOT NULL,
                region VARCHAR(100) NOT NULL,
                client_id CHAR(36),
                created_date TIMESTAMP NOT NULL,
                expired_after TIMESTAMP NOT NULL,
                PRIMARY KEY (lock_key, region))""";

    private final Setup setup;
    private final boolean election;
    private final boolean renews;
    private final RenewableLockRegistry<DistributedLock> registry;
    private final Deque<Runnable> cleanups = new ConcurrentLinkedDeque<>();

    private SpringIntegrationAdapter(String library, Setup setup) {
        this.setup = setup;
        election = "spring-leader".equals(library);
        renews = "spring-redis-renewal".equals(library);
        registry = switch (library) {
            case "spring-jdbc" -> jdbc();
            case "spring-redis", "spring-redis-renewal" -> redis();
            case "spring-leader" -> "postgres".equals(setup.server()) ? jdbc() : redis();
            default -> throw new IllegalArgumentException("unknown library: " + library);
        };
        // Keeps connecting and class loading out of the first acquire, which is timed.
        String name = setup.lock() + "-warm-up-" + setup.client();
        DistributedLock warmUp = registry.obtain(name);
        warmUp.lock(Duration.ofMinutes(1));
        // The first renewal follows a grant at once, so the loading of its script could fall into any call.
        registry.renewLock(name, Duration.ofMinutes(1));
        warmUp.unlock();
        if (renews) {
            var scheduler = new ThreadPoolTaskScheduler();
            scheduler.initialize();
            cleanups.push(scheduler::shutdown);
            registry.setRenewalTaskScheduler(scheduler);
        }
    }

    /** Serves the library that the only argument names. */
    public static void main(String[] args) {
        Protocol.serve(setup -> new SpringIntegrationAdapter(args[0], setup));
    }

    private JdbcLockRegistry jdbc() {
        HikariDataSource pool = openDatabase(setup.endpoints().get(0));
        cleanups.push(pool::close);
        var repository = new DefaultLockRepository(pool);
        repository.setTransactionManager(new JdbcTransactionManager(pool));
        repository.afterPropertiesSet();
        repository.afterSingletonsInstantiated();
        repository.start();
        var locks = new JdbcLockRegistry(repository, setup.lease());
        locks.setIdleBetweenTries(setup.retry());
        return locks;
    }

    private RedisLockRegistry redis() {
        URI url = setup.endpoints().get(0);
        var connections = new LettuceConnectionFactory(url.getHost(), url.getPort());
        connections.afterPropertiesSet();
        cleanups.push(connections::destroy);
        var locks = new RedisLockRegistry(connections, "locks", setup.lease());
        locks.setIdleBetweenTries(setup.retry());
        cleanups.push(locks::destroy);
        return locks;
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
        return "Spring Integration " + DistributedLock.class.getPackage().getImplementationVersion();
    }

    @Override
    public Map<String, Boolean> features() {
        return election
                ? Map.of("election", true)
                : Map.of("extend", true, "threads", true, "reentrant", true, "names", true, "renews", renews);
    }

    @Override
    public Lock lock(String name) {
        return new RegistryLock(registry, name);
    }

    @Override
    public AutoCloseable campaign(String name, Consumer<Boolean> leading) {
        var initiator = new LockRegistryLeaderInitiator(registry, new AbstractCandidate(null, name) {
            @Override
            public void onGranted(Context context) {
                leading.accept(true);
            }

            @Override
            public void onRevoked(Context context) {
                leading.accept(false);
            }
        });
        initiator.setHeartBeatMillis(setup.lease().toMillis() / HEARTBEATS_PER_LEASE);
        cleanups.push(initiator::destroy);
        initiator.start();
        return initiator::stop;
    }

    @Override
    public void close() {
        cleanups.forEach(Runnable::run);
    }

    /** A lock of the registry, which gives every thread the same object for a name. */
    private record RegistryLock(RenewableLockRegistry<DistributedLock> registry, String name) implements Lock {
        @Override
        public boolean acquire(Duration wait) throws InterruptedException {
            return registry.obtain(name).tryLock(wait.toMillis(), TimeUnit.MILLISECONDS);
        }

        @Override
        public boolean extend(Duration lease) {
            try {
                registry.renewLock(name, lease);
                return true;
            } catch (IllegalStateException refused) {
                return false;
            }
        }

        @Override
        public boolean release() {
            try {
                registry.obtain(name).unlock();
                return true;
            } catch (ConcurrentModificationException expired) {
                return false;
            }
        }
    }
}
