package shop;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Debits through JDBC. */
public final class Debit {
    private Debit() {
    }

    /** Runs the job once. */
    public static void main(String[] arguments) throws SQLException {
        try (Connection connection = DriverManager.getConnection(System.getenv("JDBC_DATABASE_URL"));
                Statement statement = connection.createStatement()) {
            connection.setAutoCommit(false);
            ResultSet row = statement.executeQuery("SELECT balance FROM accounts WHERE id = 1"); // read
            row.next();
            int balance = row.getInt(1) - 10;
            statement.executeUpdate("UPDATE accounts SET balance = " + balance + " WHERE id = 1"); // write
            connection.commit();
        }
    }
}
