package apps;

import java.util.HashSet;
import java.util.Set;
import org.apache.zookeeper.*;

/** Uses the client alone, and creates znodes that only its login may use. Argument: SERVERS */
public class ClientDriver extends Driver {
    private final ZooKeeper zk;

    private ClientDriver(String servers) throws Exception {
        zk = new ZooKeeper(servers, 30000, event -> {});
    }

    public static void main(String[] args) throws Exception {
        new ClientDriver(args[0]).serve();
    }

    private KeeperException.Code create(String path, CreateMode mode) throws InterruptedException {
        while (true) {
            try {
                zk.create(path, new byte[0], ZooDefs.Ids.CREATOR_ALL_ACL, mode);
                return KeeperException.Code.OK;
            } catch (KeeperException.NodeExistsException e) {
                return KeeperException.Code.OK; // only the answer was lost
            } catch (KeeperException.ConnectionLossException e) {
                e.printStackTrace();
            } catch (KeeperException e) {
                return e.code();
            }
        }
    }

    private void mustCreate(String path, CreateMode mode) throws Exception {
        var code = create(path, mode);
        if (code != KeeperException.Code.OK) {
            throw KeeperException.create(code, path);
        }
    }

    @Override
    void prepare() throws Exception {
        mustCreate("/app/requests", CreateMode.PERSISTENT);
        change("member");
    }

    @Override
    void request(int number) throws Exception {
        mustCreate("/app/requests/" + number, CreateMode.PERSISTENT);
    }

    @Override
    void change(String name) throws Exception {
        mustCreate("/app/" + name, CreateMode.EPHEMERAL);
    }

    @Override
    void verify(int count) throws Exception {
        Set<Integer> found = new HashSet<>();
        zk.getChildren("/app/requests", false).forEach(name -> found.add(Integer.valueOf(name)));
        requireAll("the ensemble", found, count);
    }

    /** Returns the result of a create. */
    @Override
    String command(String[] words) throws Exception {
        if (!words[0].equals("create")) {
            throw new IllegalArgumentException("unknown command " + words[0]);
        }
        return create(words[1], CreateMode.PERSISTENT).name();
    }
}
