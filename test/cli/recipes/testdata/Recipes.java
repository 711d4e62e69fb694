import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListener;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;

/** Holds each kind of Curator's locks several times. Arguments: servers, directory of the histories, rounds. */
public class Recipes {
    interface Round { void run() throws Exception; }

    static Path directory;

    static void write(String history, String line) throws IOException {
        Files.write(directory.resolve(history), (line + "\n").getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    static void section(String history, String who, String mode) throws Exception {
        write(history, "begin " + who + " " + mode);
        Thread.sleep(30);
        write(history, "end " + who);
    }

    static void hold(InterProcessLock lock, String history, String who, String mode) throws Exception {
        lock.acquire();
        try {
            section(history, who, mode);
        } finally {
            lock.release();
        }
    }

    public static void main(String[] args) throws Exception {
        directory = Paths.get(args[1]);
        int rounds = Integer.parseInt(args[2]);
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(args[0]).sessionTimeoutMs(30000).connectionTimeoutMs(15000)
            .retryPolicy(new RetryForever(200)).connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy()).build();
        client.start();
        client.blockUntilConnected();
        InterProcessMutex mutex = new InterProcessMutex(client, "/curator-mutex");
        InterProcessReadWriteLock both = new InterProcessReadWriteLock(client, "/curator-rw");
        List<Thread> threads = new ArrayList<>();
        CountDownLatch start = new CountDownLatch(1);
        List<Round> kinds = new ArrayList<>();
        kinds.add(() -> hold(mutex, "curator-mutex", "mutex", "exclusive"));
        kinds.add(() -> hold(both.writeLock(), "curator-rw", "writer", "exclusive"));
        kinds.add(() -> hold(both.readLock(), "curator-rw", "reader", "shared"));
        kinds.add(() -> {
            try (LeaderLatch latch = new LeaderLatch(client, "/curator-latch", "latch")) {
                latch.start();
                latch.await();
                section("curator-latch", "latch", "exclusive");
            }
        });
        CountDownLatch led = new CountDownLatch(rounds);
        LeaderSelector selector = new LeaderSelector(client, "/curator-selector", new LeaderSelectorListener() {
            public void takeLeadership(CuratorFramework c) throws Exception {
                if (led.getCount() > 0) {
                    section("curator-selector", "selector", "exclusive");
                    led.countDown();
                }
            }
            public void stateChanged(CuratorFramework c, ConnectionState s) { }
        });
        selector.autoRequeue();
        for (Round kind : kinds) {
            Thread t = new Thread(() -> {
                try {
                    start.await();
                    for (int i = 0; i < rounds; i++) {
                        kind.run();
                    }
                } catch (Exception e) {
                    e.printStackTrace();
                    System.exit(1);
                }
            });
            t.start();
            threads.add(t);
        }
        System.out.println("ready");
        System.in.read();
        start.countDown();
        selector.start();
        for (Thread t : threads) {
            t.join();
        }
        led.await();
        selector.close();
        client.close();
    }
}
