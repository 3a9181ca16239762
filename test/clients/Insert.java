import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;

/** Executes one statement with JDBC. See program in clients_test.go. */
final class Insert {
    private Insert() {}

    public static void main(String[] args) throws IOException, SQLException {
        String[] input = new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split("\0", -1);
        try (Connection connection = connect(URI.create(input[0]));
                PreparedStatement statement = connection.prepareStatement(input[1].replaceAll("\\$\\d", "?"))) {
            for (int i = 2; i < input.length; i++) {
                statement.setString(i - 1, input[i]);
            }
            statement.executeUpdate();
        }
    }

    private static Connection connect(URI dsn) throws SQLException {
        String[] login = dsn.getUserInfo().split(":", 2);
        String url = dsn.toString().replaceFirst("^[^@]*@", "jdbc:postgresql://");
        return DriverManager.getConnection(url, login[0], login.length > 1 ? login[1] : null);
    }
}
