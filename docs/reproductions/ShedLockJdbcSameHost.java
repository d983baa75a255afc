// ShedLock on JDBC: an expired run releases the lock of the next run on its host. Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' ShedLockJdbcSameHost.java POSTGRES_PORT
// JARS holds the dependencies of audit/adapters/java/shedlock/pom.xml.

import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

final class ShedLockJdbcSameHost {
    private static final String NAME = UUID.randomUUID().toString();

    public static void main(String[] args) throws InterruptedException {
        var jdbc = new JdbcTemplate(
                new DriverManagerDataSource("jdbc:postgresql://127.0.0.1:" + args[0] + "/postgres?user=postgres"));
        jdbc.execute("""
                CREATE TABLE IF NOT EXISTS shedlock (name VARCHAR(64) PRIMARY KEY, lock_until TIMESTAMP NOT NULL,
                    locked_at TIMESTAMP NOT NULL, locked_by VARCHAR(255) NOT NULL)""");
        var settings = JdbcTemplateLockProvider.Configuration.builder().withJdbcTemplate(jdbc).usingDbTime();
        var a = new JdbcTemplateLockProvider(settings.withLockedByValue("host-a").build());
        var b = new JdbcTemplateLockProvider(settings.withLockedByValue("host-b").build());

        var expired = a.lock(seconds(1)).orElseThrow();
        Thread.sleep(1200);
        a.lock(seconds(60)).orElseThrow();
        require(b.lock(seconds(60)).isEmpty(), "the second run's lock does not exclude B");
        System.out.println("A run on host A outlasts its lease, and a second run there acquires the lock for 60 s");

        expired.unlock();
        require(b.lock(seconds(60)).isPresent(), "the second run's lock has survived");
        System.out.println("The first run releases, and host B acquires the lock while the second still holds it");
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
