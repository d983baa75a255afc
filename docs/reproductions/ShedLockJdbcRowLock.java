// ShedLock on JDBC: a client that stalls before COMMIT blocks others beyond its lease.
// Exits with 0 only if that happens.
// Usage: java -cp 'JARS/*' ShedLockJdbcRowLock.java POSTGRES_PORT
// JARS holds the dependencies of audit/adapters/java/shedlock/pom.xml.

import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.DefaultTransactionStatus;

final class ShedLockJdbcRowLock {
    private static final String NAME = UUID.randomUUID().toString();
    private static final Duration LEASE = Duration.ofSeconds(1);

    public static void main(String[] args) throws InterruptedException {
        var db = new DriverManagerDataSource("jdbc:postgresql://127.0.0.1:" + args[0] + "/postgres?user=postgres");
        new JdbcTemplate(db).execute("""
                CREATE TABLE IF NOT EXISTS shedlock (name VARCHAR(64) PRIMARY KEY, lock_until TIMESTAMP NOT NULL,
                    locked_at TIMESTAMP NOT NULL, locked_by VARCHAR(255) NOT NULL)""");
        var stalled = new CompletableFuture<Void>();
        var resumed = new CompletableFuture<Void>();
        var stalling = new DataSourceTransactionManager(db) {
            @Override
            protected void doCommit(DefaultTransactionStatus status) {
                stalled.complete(null);
                resumed.join();
                super.doCommit(status);
            }
        };

        var a = CompletableFuture.runAsync(() -> tryLock(stalling));
        CompletableFuture.anyOf(stalled, a).join();
        Thread.sleep(1200);
        System.out.println("A stalls before the COMMIT of its acquire, and its lease expires");

        var b = CompletableFuture.runAsync(() -> tryLock(new DataSourceTransactionManager(db)));
        Thread.sleep(5000);
        require(!b.isDone(), "B's attempt has returned");
        resumed.complete(null);
        b.join();
        System.out.println("B's single attempt blocks for five leases, and returns only after A resumes");
    }

    private static void tryLock(DataSourceTransactionManager transactions) {
        new JdbcTemplateLockProvider(new JdbcTemplate(transactions.getDataSource()), transactions)
                .lock(new LockConfiguration(Instant.now(), NAME, LEASE, Duration.ZERO));
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            System.err.println(otherwise);
            System.exit(1);
        }
    }
}
