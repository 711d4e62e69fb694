package apps;

import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.*;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.*;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;

/** Uses Curator's recipes with three competing clients. Argument: SERVERS */
public class CuratorDriver extends Driver {
    private final String servers;
    private final AtomicInteger holders = new AtomicInteger();
    private DistributedAtomicLong requests;

    private CuratorDriver(String servers) {
        this.servers = servers;
    }

    public static void main(String[] args) throws Exception {
        new CuratorDriver(args[0]).serve();
    }

    @Override
    void prepare() throws Exception {
        for (int i = 0; i < 3; i++) {
            var client = CuratorFrameworkFactory.newClient(servers, 120000, 120000, new RetryForever(100));
            client.start();
            compete(client, "member" + i);
            requests = new DistributedAtomicLong(client, "/recipes/requests", new RetryForever(1));
        }
    }

    private void compete(CuratorFramework client, String name) {
        CuratorCache.build(client, "/recipes").start();
        new GroupMember(client, "/recipes/members", name).start();
        var selector = new LeaderSelector(client, "/recipes/leader", new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework unused) throws InterruptedException {
                Thread.sleep(500);
            }
        });
        selector.autoRequeue();
        selector.start();
        var counter = new DistributedAtomicLong(client, "/recipes/counter", new RetryForever(1));
        // Each write causes a read by each of three caches. The pauses keep that below the limits of busy-client on any machine.
        repeat(100, counter::increment);
        var semaphore = new InterProcessSemaphoreV2(client, "/recipes/semaphore", 2);
        repeat(300, () -> semaphore.acquire().close());
        var mutex = new InterProcessMutex(client, "/recipes/locks/order");
        repeat(150, () -> {
            mutex.acquire();
            if (holders.incrementAndGet() != 1) {
                throw new AssertionError("two clients hold the lock");
            }
            holders.decrementAndGet();
            mutex.release();
            try {
                client.delete().forPath("/recipes/locks/order");
            } catch (KeeperException.NotEmptyException | KeeperException.NoNodeException e) {
                // another client needs it, or has deleted it
            }
        });
    }

    @Override
    void request(int number) throws Exception {
        requests.increment();
    }

    @Override
    void change(String name) {
        throw new UnsupportedOperationException("each request needs ZooKeeper");
    }

    @Override
    void verify(int count) throws Exception {
        if (requests.get().postValue() != count) {
            throw new AssertionError("the counter is not " + count);
        }
    }

    @Override
    String command(String[] words) {
        throw new IllegalArgumentException("unknown command " + words[0]);
    }
}
