package apps;

import java.util.HashSet;
import java.util.Set;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.*;
import org.apache.hadoop.hbase.util.Bytes;

/** Puts rows, scans them, and creates tables. */
public class HBaseDriver extends Driver {
    private static final TableName ROWS = TableName.valueOf("rows");
    private static final byte[] FAMILY = {'f'};

    private Connection connection;
    private Table table;
    private volatile int written;

    public static void main(String[] args) throws Exception {
        new HBaseDriver().serve();
    }

    private static TableDescriptor describe(TableName name) {
        return TableDescriptorBuilder.newBuilder(name).setColumnFamily(ColumnFamilyDescriptorBuilder.of(FAMILY)).build();
    }

    @Override
    void prepare() throws Exception {
        connection = ConnectionFactory.createConnection();
        connection.getAdmin().createTable(describe(ROWS), new byte[][] {{1}});
        table = connection.getTable(ROWS);
    }

    @Override
    void request(int number) throws Exception {
        byte[] region = {(byte) (number % 2)};
        table.put(new Put(Bytes.add(region, Bytes.toBytes(number))).addColumn(FAMILY, FAMILY, Bytes.toBytes(number)));
        written = number + 1;
    }

    @Override
    void change(String name) throws Exception {
        connection.getAdmin().createTable(describe(TableName.valueOf(name)));
        verify(written);
    }

    /** Scans with a new connection, which has to ask ZooKeeper for the cluster. */
    @Override
    void verify(int count) throws Exception {
        Set<Integer> found = new HashSet<>();
        try (var fresh = ConnectionFactory.createConnection(); var rows = fresh.getTable(ROWS).getScanner(new Scan())) {
            rows.forEach(row -> found.add(Bytes.toInt(row.value())));
        }
        requireAll("the table", found, count);
    }

    /** Returns the port of the server with a role. */
    @Override
    String command(String[] words) throws Exception {
        return "" + switch (words[0]) {
            case "master" -> connection.getAdmin().getMaster().getPort();
            case "meta" -> connection.getRegionLocator(TableName.META_TABLE_NAME).getRegionLocation(new byte[0], true).getPort();
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        };
    }
}
