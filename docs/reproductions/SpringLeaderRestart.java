// Spring Integration: after one lost lease, a leader initiator that is stopped and started never leads again.
// Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' SpringLeaderRestart.java REDIS_PORT
// JARS holds the dependencies of audit/adapters/java/spring-integration/pom.xml.

import java.time.Duration;
import java.util.UUID;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

final class SpringLeaderRestart {
    public static void main(String[] args) throws InterruptedException {
        var connections = new LettuceConnectionFactory("127.0.0.1", Integer.parseInt(args[0]));
        connections.afterPropertiesSet();
        var redis = new StringRedisTemplate(connections);
        String prefix = UUID.randomUUID().toString();
        String key = prefix + ":leader";
        require(!redis.hasKey(key), "the lock is taken");

        var a = new LockRegistryLeaderInitiator(new RedisLockRegistry(connections, prefix, Duration.ofSeconds(2)));
        a.start();
        require(reaches(a, true), "A does not lead");
        restart(a);
        require(reaches(a, true), "A does not lead after a restart without a fault");
        System.out.println("A leads, and does so again after stop() and start()");

        // The state that A finds after a pause of more than its lease.
        redis.opsForValue().set(key, "B");
        require(reaches(a, false), "A does not notice the loss");
        redis.delete(key);
        require(reaches(a, true), "A does not succeed B");
        System.out.println("A loses the lock to B, and leads again once B has left");

        restart(a);
        require(!reaches(a, true), "A leads again");
        require(!redis.hasKey(key), "the lock is taken");
        System.out.println("After another stop() and start(), the lock is free, but A has not led for four leases");
        System.exit(0);
    }

    private static void restart(LockRegistryLeaderInitiator initiator) throws InterruptedException {
        initiator.stop();
        require(reaches(initiator, false), "A still leads after stop()");
        initiator.start();
    }

    private static boolean reaches(LockRegistryLeaderInitiator initiator, boolean leading) throws InterruptedException {
        for (int poll = 0; poll < 80; poll++) {
            Thread.sleep(100);
            if (initiator.getContext().isLeader() == leading) {
                return true;
            }
        }
        return false;
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println(otherwise);
            System.exit(1);
        }
    }
}
