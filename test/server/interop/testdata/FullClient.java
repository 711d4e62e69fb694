import java.util.List;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/** Fills a server with a memory limit, and uses the same session afterwards. */
public class FullClient {
    static volatile boolean lost;

    public static void main(String[] args) throws Exception {
        ZooKeeper zk = new ZooKeeper(args[0], 30000, e -> lost |= e.getState() == KeeperState.Disconnected);
        byte[] data = new byte[500000];
        zk.create("/java", null, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        try {
            for (int i = 0; i < 200; i++) {
                zk.create("/fill-", data, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL);
            }
        } catch (KeeperException e) {
            System.out.println("create " + e.code().intValue());
        }
        try {
            zk.multi(List.of(Op.setData("/java", data, -1)));
        } catch (KeeperException e) {
            System.out.println("multi " + e.code().intValue());
        }
        zk.getData("/java", false, null);
        zk.delete("/java", -1);
        System.out.println("session " + (lost ? "lost" : "kept"));
        zk.close();
    }
}
