package fencepost;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.Map;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.config.ConstantDelay;

/** The adapter for Redisson's {@link RLock} and {@link RFencedLock}, which its watchdog renews. */
public final class RedissonAdapter implements Client {
    private final RedissonClient redisson;
    private final boolean fenced;

    private RedissonAdapter(Setup setup, boolean fenced) {
        this.fenced = fenced;
        var config = new Config();
        config.setLockWatchdogTimeout(setup.lease().toMillis());
        // An audit runs many clients at once, and each would have 48 threads and 24 idle connections.
        config.setThreads(2).setNettyThreads(2);
        config.useSingleServer()
                .setAddress(setup.endpoints().get(0).toString())
                .setConnectionMinimumIdleSize(2)
                // The defaults, 3 s and 1 to 2 s, suit a lease of 30 s. One lost request would outlast a short one.
                .setTimeout(Math.toIntExact(setup.lease().dividedBy(4).toMillis()))
                .setRetryDelay(new ConstantDelay(setup.lease().dividedBy(10)));
        redisson = Redisson.create(config);
        // A read loads the classes that run commands before the first acquire, which is timed.
        redisson.getLock(setup.lock()).isLocked();
    }

    /** Serves the library that the only argument names. */
    public static void main(String[] args) {
        switch (String.join(" ", args)) {
            case "redisson" -> Protocol.serve(setup -> new RedissonAdapter(setup, false));
            case "redisson-fenced" -> Protocol.serve(setup -> new RedissonAdapter(setup, true));
            default -> throw new IllegalArgumentException("expected redisson or redisson-fenced");
        }
    }

    @Override
    public String library() {
        return "Redisson " + Client.version("org.redisson", "redisson");
    }

    @Override
    public Map<String, Boolean> features() {
        return Map.of("check", true, "renews", true, "threads", true, "reentrant", true, "names", true);
    }

    @Override
    public Lock lock(String name) {
        return fenced ? new FencedLock(redisson.getFencedLock(name)) : new PlainLock(redisson.getLock(name));
    }

    @Override
    public void close() {
        redisson.shutdown();
    }

    private static class PlainLock implements Lock {
        private final RLock lock;

        PlainLock(RLock lock) {
            this.lock = lock;
        }

        @Override
        public boolean acquire(Duration wait) throws InterruptedException {
            return lock.tryLock(wait.toMillis(), MILLISECONDS);
        }

        @Override
        public boolean check() {
            return lock.isHeldByCurrentThread();
        }

        @Override
        public boolean release() {
            try {
                lock.unlock();
                return true;
            } catch (IllegalMonitorStateException notHeld) {
                return false;
            }
        }
    }

    private static final class FencedLock extends PlainLock {
        private final RFencedLock lock;
        private final ThreadLocal<Long> token = new ThreadLocal<>();

        FencedLock(RFencedLock lock) {
            super(lock);
            this.lock = lock;
        }

        @Override
        public boolean acquire(Duration wait) {
            token.set(lock.tryLockAndGetToken(wait.toMillis(), MILLISECONDS));
            return token.get() != null;
        }

        @Override
        public Long token() {
            return token.get();
        }
    }
}
