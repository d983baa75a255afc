import java.util.concurrent.Semaphore;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/**
 * Contends for one lock until it is killed.
 *
 * <p>Arguments: the server's address, {@code latch} or {@code mutex}, and the session timeout to request in ms. Prints
 * the negotiated timeout, and then {@code leads} or {@code stops} at each change.
 */
final class Contender {
    private static final String PATH = "/lock";

    private Contender() {}

    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(args[0])
                .sessionTimeoutMs(Integer.parseInt(args[2]))
                .retryPolicy(new RetryForever(100))
                .ensembleTracker(false)
                .build();
        client.start();
        client.blockUntilConnected();
        System.out.println(client.getZookeeperClient().getZooKeeper().getSessionTimeout());
        if (args[1].equals("latch")) {
            runLatch(client);
        } else {
            runMutex(client);
        }
    }

    private static void runLatch(CuratorFramework client) throws Exception {
        try (LeaderLatch latch = new LeaderLatch(client, PATH)) {
            latch.addListener(new LeaderLatchListener() {
                @Override
                public void isLeader() {
                    System.out.println("leads");
                }

                @Override
                public void notLeader() {
                    System.out.println("stops");
                }
            });
            latch.start();
            Thread.sleep(Long.MAX_VALUE);
        }
    }

    /** Holds the mutex until the connection is SUSPENDED, then releases it and queues again. */
    private static void runMutex(CuratorFramework client) throws Exception {
        Semaphore suspended = new Semaphore(0);
        client.getConnectionStateListenable().addListener((ignored, state) -> {
            if (state == ConnectionState.SUSPENDED) {
                suspended.release();
            }
        });
        InterProcessMutex mutex = new InterProcessMutex(client, PATH);
        while (true) {
            mutex.acquire();
            suspended.drainPermits();
            System.out.println("leads");
            suspended.acquire();
            System.out.println("stops");
            mutex.release();
        }
    }
}
