import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;

/** Creates a znode that only its creator may use, and prints the id in its ACL. */
public class Login {
    public static void main(String[] args) throws Exception {
        try (ZooKeeper zk = new ZooKeeper(args[0], 60000, event -> { })) {
            String path = zk.create("/java", new byte[0], ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
            Id id = zk.getACL(path, new Stat()).get(0).getId();
            System.out.println(id.getScheme() + ":" + id.getId());
        }
    }
}
