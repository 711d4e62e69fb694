import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** A steady load on each server, see kept_test.go. Arguments: java or curator, and host:port,... */
public class SteadyClient {
    static final int TIMEOUT = 40000;

    abstract static class Session implements Runnable {
        final AtomicInteger done = new AtomicInteger(), failed = new AtomicInteger(), lost = new AtomicInteger();
        final Semaphore fired = new Semaphore(0);
        final Watcher watcher = e -> fired.release();

        abstract void round() throws Exception;

        boolean leads() {
            return false;
        }

        public void run() {
            while (true) {
                try {
                    Thread.sleep(5);
                    fired.drainPermits();
                    round();
                    check(fired.tryAcquire(20, TimeUnit.SECONDS), "no event");
                    done.incrementAndGet();
                } catch (Exception e) {
                    System.err.println(e);
                    failed.incrementAndGet();
                }
            }
        }
    }

    static void check(boolean ok, String problem) {
        if (!ok) {
            throw new IllegalStateException(problem);
        }
    }

    /** Sends several requests without waiting for their answers. */
    static class Plain extends Session {
        final ZooKeeper zk;
        final String path;

        Plain(String server) throws Exception {
            zk = new ZooKeeper(server, TIMEOUT, e -> {
                if (e.getState() != Watcher.Event.KeeperState.SyncConnected) {
                    lost.incrementAndGet();
                }
            });
            path = zk.create("/java-", new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
        }

        void round() throws Exception {
            int version = zk.exists(path, watcher).getVersion();
            List<CompletableFuture<Boolean>> answers = new ArrayList<>();
            for (int i = 1; i <= 3; i++) {
                int next = version + i;
                CompletableFuture<Boolean> set = new CompletableFuture<>(), got = new CompletableFuture<>();
                zk.setData(path, new byte[8], next - 1, (rc, p, c, stat) -> set.complete(rc == 0 && stat.getVersion() == next), null);
                zk.getData(path, false, (rc, p, c, data, stat) -> got.complete(rc == 0 && stat.getVersion() == next), null);
                answers.add(set);
                answers.add(got);
            }
            CompletableFuture<Boolean> synced = new CompletableFuture<>();
            zk.sync(path, (rc, p, c) -> synced.complete(rc == 0), null);
            answers.add(synced);
            for (int i = 0; i < answers.size(); i++) {
                check(answers.get(i).get(), "request " + i + " after version " + version + " failed, or has a wrong answer");
            }
        }
    }

    /** Takes part in a LeaderLatch, and repeats no request. */
    static class Latched extends Session {
        final CuratorFramework client;
        final LeaderLatch latch;
        final String path;

        Latched(String server) throws Exception {
            client = CuratorFrameworkFactory.builder().connectString(server).sessionTimeoutMs(TIMEOUT).ensembleTracker(false)
                    .retryPolicy(new RetryNTimes(0, 0)).build();
            client.getConnectionStateListenable().addListener((c, state) -> {
                if (!state.isConnected()) {
                    lost.incrementAndGet();
                }
            });
            client.start();
            client.blockUntilConnected();
            path = client.create().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath("/curator-");
            latch = new LeaderLatch(client, "/latch");
            latch.addListener(new LeaderLatchListener() {
                public void isLeader() {}

                public void notLeader() {
                    lost.incrementAndGet();
                }
            });
            latch.start();
        }

        boolean leads() {
            return latch.hasLeadership();
        }

        void round() throws Exception {
            Stat stat = client.checkExists().usingWatcher(watcher).forPath(path);
            client.setData().withVersion(stat.getVersion()).forPath(path, new byte[8]);
        }
    }

    public static void main(String[] args) throws Exception {
        List<Session> sessions = new ArrayList<>();
        for (String server : args[1].split(",")) {
            Session s = args[0].equals("curator") ? new Latched(server) : new Plain(server);
            sessions.add(s);
            Thread thread = new Thread(s);
            thread.setDaemon(true);
            thread.start();
        }
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        while (in.readLine() != null) {
            for (Session s : sessions) {
                System.out.println(s.done + " " + s.failed + " " + s.lost + " " + s.leads());
            }
        }
        System.exit(0);
    }
}
