// Spring Integration: a partitioned leader still leads after its successor has started.
// Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' SpringLeaderPartition.java REDIS_PORT
// JARS holds the dependencies of audit/adapters/java/spring-integration/pom.xml.

import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

final class SpringLeaderPartition {
    private static final String PREFIX = UUID.randomUUID().toString();
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();
    private static volatile boolean partitioned;

    public static void main(String[] args) throws Exception {
        int port = Integer.parseInt(args[0]);
        var relay = new ServerSocket(0, 0, InetAddress.getByName("127.0.0.1"));
        THREADS.submit(() -> {
            while (true) {
                Socket client = relay.accept();
                var server = new Socket("127.0.0.1", port);
                forward(client, server);
                forward(server, client);
            }
        });
        var a = campaign(relay.getLocalPort());
        var b = campaign(port);
        require(a.getContext().isLeader() && !b.getContext().isLeader(), "A is not the only leader");

        partitioned = true;
        Thread.sleep(8000);
        require(a.getContext().isLeader() && b.getContext().isLeader(), "there are no two leaders");
        System.out.println("Four leases after A was partitioned, both A and B lead");
        System.exit(0);
    }

    private static LockRegistryLeaderInitiator campaign(int port) throws InterruptedException {
        var connections = new LettuceConnectionFactory("127.0.0.1", port);
        connections.afterPropertiesSet();
        connections.getConnection().ping();
        var registry = new RedisLockRegistry(connections, PREFIX, Duration.ofSeconds(2));
        var initiator = new LockRegistryLeaderInitiator(registry);
        initiator.start();
        Thread.sleep(4000);
        return initiator;
    }

    private static void forward(Socket from, Socket to) {
        THREADS.submit(() -> {
            var buffer = new byte[8192];
            int length;
            while ((length = from.getInputStream().read(buffer)) > 0 && !partitioned) {
                to.getOutputStream().write(buffer, 0, length);
            }
            return null;
        });
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println(otherwise);
            System.exit(1);
        }
    }
}
