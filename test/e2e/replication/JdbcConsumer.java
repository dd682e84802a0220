import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import org.postgresql.PGConnection;
import org.postgresql.replication.LogSequenceNumber;
import org.postgresql.replication.PGReplicationConnection;
import org.postgresql.replication.PGReplicationStream;

/** Consumes a pgoutput slot with pgjdbc. consumers.ts describes the commands on standard input. */
public class JdbcConsumer {
  /** The offset of the first value's length in an Insert message. */
  private static final int FIRST_VALUE = 9;

  private static String name;
  private static Connection connection;
  private static PGReplicationStream stream;

  public static void main(String[] args) throws Exception {
    name = args[0];
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      if (words[0].equals("read")) {
        System.out.println(read(words[1], Integer.parseInt(words[2]), Integer.parseInt(words[3])));
        continue;
      }
      if (words[0].equals("create")) {
        connect(words[1]).createReplicationSlot().logical().withSlotName(name).withOutputPlugin("pgoutput").make();
      } else if (words[0].equals("drop")) {
        connect(words[1]).dropReplicationSlot(name);
      } else {
        stream.close();
      }
      connection.close();
      System.out.println("done");
    }
  }

  private static PGReplicationConnection connect(String port) throws SQLException {
    String options = "user=postgres&replication=database&preferQueryMode=simple&assumeMinServerVersion=10";
    connection = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + port + "/" + name + "?" + options);
    return connection.unwrap(PGConnection.class).getReplicationAPI();
  }

  private static String read(String port, int count, int acknowledged) throws SQLException {
    stream = connect(port).replicationStream().logical().withSlotName(name)
        .withSlotOption("proto_version", 1).withSlotOption("publication_names", "everything").start();
    StringBuilder ids = new StringBuilder();
    for (int commits = 0; commits < count; ) {
      ByteBuffer message = stream.read().slice();
      if (message.get(0) == 'I') {
        byte[] id = new byte[message.position(FIRST_VALUE).getInt()];
        message.get(id);
        ids.append(' ').append(new String(id, StandardCharsets.UTF_8));
      } else if (message.get(0) == 'C' && ++commits <= acknowledged) {
        LogSequenceNumber lsn = stream.getLastReceiveLSN();
        stream.setAppliedLSN(lsn);
        stream.setFlushedLSN(lsn);
        stream.forceUpdateStatus();
      }
    }
    return stream.getLastFlushedLSN().asString() + ids;
  }
}
