package fencepost;

import java.net.ConnectException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.ConnectionStateListener;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** The adapter for Curator's {@link InterProcessMutex} and {@link LeaderLatch}. The session timeout is the lease. */
public final class CuratorAdapter implements Client {
    private static final int RETRIES = 3;
    private static final int CONNECT_SECONDS = 20;

    private final CuratorFramework curator;
    private final boolean election;

    private CuratorAdapter(Setup setup, boolean election) throws Exception {
        this.election = election;
        String address = setup.endpoints().get(0).getAuthority();
        int leaseMs = Math.toIntExact(setup.lease().toMillis());
        curator = CuratorFrameworkFactory.builder()
                .connectString(address)
                .sessionTimeoutMs(leaseMs)
                // Curator warns if this exceeds the session timeout, as its default of 15 s would.
                .connectionTimeoutMs(leaseMs)
                .retryPolicy(new ExponentialBackoffRetry(Math.toIntExact(setup.retry().toMillis()), RETRIES))
                // The ensemble's own addresses would bypass Fencepost's proxy.
                .ensembleTracker(false)
                .build();
        curator.start();
        if (!curator.blockUntilConnected(CONNECT_SECONDS, TimeUnit.SECONDS)) {
            throw new ConnectException("no session with ZooKeeper at " + address);
        }
        // A read loads the classes that run requests before the first acquire, which is timed.
        curator.checkExists().forPath(path(setup.lock()));
    }

    /** Serves the library that the only argument names. */
    public static void main(String[] args) {
        switch (String.join(" ", args)) {
            case "curator" -> Protocol.serve(setup -> new CuratorAdapter(setup, false));
            case "curator-leader-latch" -> Protocol.serve(setup -> new CuratorAdapter(setup, true));
            default -> throw new IllegalArgumentException("expected curator or curator-leader-latch");
        }
    }

    @Override
    public String library() {
        return "Curator " + Client.version("org.apache.curator", "curator-recipes");
    }

    @Override
    public Map<String, Boolean> features() {
        return election
                ? Map.of("election", true, "renews", true)
                : Map.of("check", true, "renews", true, "threads", true, "reentrant", true, "names", true);
    }

    @Override
    public Lock lock(String name) {
        var lock = new Mutex(new InterProcessMutex(curator, path(name)));
        curator.getConnectionStateListenable().addListener(lock);
        return lock;
    }

    @Override
    public AutoCloseable campaign(String name, Consumer<Boolean> leading) throws Exception {
        var latch = new LeaderLatch(curator, path(name));
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                leading.accept(true);
            }

            @Override
            public void notLeader() {
                leading.accept(false);
            }
        });
        latch.start();
        return latch;
    }

    @Override
    public void close() {
        curator.close();
    }

    private static String path(String name) {
        return "/" + name;
    }

    /**
     * A mutex with the listener that its documentation recommends, since the mutex itself never notices a loss.
     * A grant is in doubt from {@code SUSPENDED} until {@code RECONNECTED}, and gone after {@code LOST}.
     */
    private static final class Mutex implements Lock, ConnectionStateListener {
        private final InterProcessMutex mutex;
        private final Set<Thread> grantedInSession = ConcurrentHashMap.newKeySet();
        private volatile boolean connected = true;

        Mutex(InterProcessMutex mutex) {
            this.mutex = mutex;
        }

        @Override
        public void stateChanged(CuratorFramework client, ConnectionState state) {
            connected = state.isConnected();
            if (state == ConnectionState.LOST) {
                grantedInSession.clear();
            }
        }

        @Override
        public boolean acquire(Duration wait) throws Exception {
            // A reentry sends no request, so it does not restore a lost grant.
            boolean reentry = mutex.isOwnedByCurrentThread();
            boolean acquired = mutex.acquire(wait.toMillis(), TimeUnit.MILLISECONDS);
            if (acquired && !reentry) {
                grantedInSession.add(Thread.currentThread());
            }
            return acquired;
        }

        @Override
        public boolean check() {
            return connected && mutex.isOwnedByCurrentThread() && grantedInSession.contains(Thread.currentThread());
        }

        @Override
        public boolean release() throws Exception {
            try {
                mutex.release();
                return true;
            } catch (IllegalMonitorStateException notHeld) {
                return false;
            }
        }
    }
}
