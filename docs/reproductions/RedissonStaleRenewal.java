import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.config.Config;

/**
 * Redisson: a slow renewal of one grant ends the renewal of the thread's next grant. Exits with 0 only if so.
 *
 * <p>Usage: java -cp REDISSON_JARS RedissonStaleRenewal.java REDIS_PORT
 */
public final class RedissonStaleRenewal {
    private static final long LEASE_MS = 3000;
    private static final long DELAY_MS = 300;
    private static final AtomicBoolean DELAY_NEXT_REQUEST = new AtomicBoolean();
    private static final CountDownLatch REQUEST_SENT = new CountDownLatch(1);
    private static final CountDownLatch RESPONSE_SENT = new CountDownLatch(1);

    public static void main(String[] args) throws Exception {
        int port = Integer.parseInt(args[0]);
        String name = UUID.randomUUID().toString();
        RLock a = connect(startProxy(port), name);
        RLock b = connect(port, name);

        a.lock();
        Thread.sleep(LEASE_MS * 3 / 2);
        require(!b.tryLock(), "A lost the lock without a delay");
        System.out.println("Without a delay, A keeps the lock beyond its lease");

        DELAY_NEXT_REQUEST.set(true);
        REQUEST_SENT.await();
        a.unlock();
        System.out.println("A's release overtakes a renewal, which then finds no lock");
        RESPONSE_SENT.await();
        a.lock();
        System.out.println("A acquires the lock again before that response arrives");

        Thread.sleep(LEASE_MS * 3 / 2);
        require(b.tryLock(), "A has kept the lock");
        System.out.println("B acquires the lock, although A is running, connected and has not released it");
        System.exit(0);
    }

    private static RLock connect(int port, String name) {
        var config = new Config().setLockWatchdogTimeout(LEASE_MS);
        config.useSingleServer().setAddress("redis://127.0.0.1:" + port);
        return Redisson.create(config).getLock(name);
    }

    /** Starts a proxy that can delay one request and its response, and returns its port. */
    private static int startProxy(int redisPort) throws IOException {
        var listener = new ServerSocket(0, 0, InetAddress.getByName("127.0.0.1"));
        spawn(() -> {
            while (true) {
                Socket client = listener.accept();
                var server = new Socket("127.0.0.1", redisPort);
                var delayResponse = new AtomicBoolean();
                forward(client, server, DELAY_NEXT_REQUEST, () -> {
                    delayResponse.set(true);
                    REQUEST_SENT.countDown();
                });
                forward(server, client, delayResponse, RESPONSE_SENT::countDown);
            }
        });
        return listener.getLocalPort();
    }

    private static void forward(Socket from, Socket to, AtomicBoolean delayNext, Runnable onDelay) {
        spawn(() -> {
            var buffer = new byte[8192];
            int length;
            while ((length = from.getInputStream().read(buffer)) > 0) {
                if (delayNext.getAndSet(false)) {
                    onDelay.run();
                    Thread.sleep(DELAY_MS);
                }
                to.getOutputStream().write(buffer, 0, length);
            }
            return null;
        });
    }

    private static void spawn(Callable<Void> task) {
        var thread = new Thread(new FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println("not reproduced: " + otherwise);
            System.exit(1);
        }
    }
}
