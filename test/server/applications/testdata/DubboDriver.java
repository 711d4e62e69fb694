package apps;

import java.io.FileReader;
import java.util.*;
import java.util.concurrent.*;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.config.configcenter.DynamicConfiguration;
import org.apache.dubbo.config.*;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.Registry;
import org.apache.dubbo.registry.RegistryFactory;
import org.apache.dubbo.remoting.zookeeper.curator5.Curator5ZookeeperClient;
import org.apache.dubbo.rpc.cluster.ClusterInvoker;
import org.apache.dubbo.rpc.model.ApplicationModel;

/** Is a provider, a consumer of which no call may fail, or a crowd of subscribers. */
public class DubboDriver extends Driver {
    public interface Echo {
        /** Returns the number, and the provider's port. */
        int[] echo(int number);

        /** Returns what the provider has last heard from the configuration center. */
        String setting();
    }

    public static class Provider implements Echo {
        private int port;
        private volatile String setting = "";

        @Override
        public int[] echo(int number) {
            return new int[] {number, port};
        }

        @Override
        public String setting() {
            return setting;
        }
    }

    private final ReferenceConfig<Echo> reference = new ReferenceConfig<>();
    private final Set<Integer> echoed = ConcurrentHashMap.newKeySet();
    private final Set<Integer> reached = ConcurrentHashMap.newKeySet();
    private Echo echo;
    private Crowd crowd;

    public static void main(String[] args) throws Exception {
        new DubboDriver().serve();
    }

    private static DynamicConfiguration center() {
        return ApplicationModel.defaultModel().modelEnvironment().getDynamicConfiguration().orElseThrow();
    }

    private static void provide(int port) {
        var provider = new Provider();
        provider.port = port;
        var service = new ServiceConfig<Echo>();
        service.setInterface(Echo.class);
        service.setRef(provider);
        DubboBootstrap.getInstance().application("provider").protocol(new ProtocolConfig("dubbo", port)).service(service).start();
        center().addListener("setting", "dubbo", event -> provider.setting = event.getContent());
    }

    @Override
    void prepare() {
        reference.setInterface(Echo.class);
        DubboBootstrap.getInstance().application("consumer").reference(reference).start();
        echo = reference.get();
    }

    @Override
    void request(int number) {
        int[] answer = echo.echo(number);
        echoed.add(answer[0]);
        reached.add(answer[1]);
    }

    @Override
    void change(String name) throws Exception {
        await(() -> center().publishConfig("setting", "dubbo", name)); // false while it has no connection
        await(() -> name.equals(echo.setting()));
    }

    @Override
    void verify(int count) {
        requireAll("the consumer", echoed, count);
    }

    private int known() {
        return ((ClusterInvoker<?>) reference.getInvoker()).getDirectory().getAllInvokers().size();
    }

    @Override
    String command(String[] words) throws Exception {
        int n = words.length > 1 ? Integer.parseInt(words[1]) : 0;
        switch (words[0]) {
            case "provide" -> provide(n);
            case "reach" -> await(() -> reached.contains(n));
            case "know" -> await(() -> known() == n);
            case "subscribe" -> crowd = new Crowd(n);
            case "announce" -> crowd.announce();
            case "withdraw" -> crowd.withdraw();
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
        return "done";
    }

    /** Registries of one process share a session, so each subscriber is the client that a registry uses, with a session of its own. */
    private static class Crowd {
        private final Semaphore heard = new Semaphore(0);
        private final Deque<URL> providers = new ConcurrentLinkedDeque<>();
        private final Registry registry;
        private final int size;

        Crowd(int size) throws Exception {
            this.size = size;
            var settings = new Properties();
            try (var file = new FileReader(System.getProperty("dubbo.properties.file"))) {
                settings.load(file);
            }
            var model = ApplicationModel.defaultModel();
            model.getApplicationConfigManager().setApplication(new ApplicationConfig("crowd"));
            URL address = URL.valueOf(settings.getProperty("dubbo.registry.address")).setScopeModel(model);
            registry = model.getExtensionLoader(RegistryFactory.class).getExtension("zookeeper").getRegistry(address);
            String path = "/dubbo/apps.Service/providers";
            for (int i = 0; i < size; i++) {
                var client = new Curator5ZookeeperClient(address);
                client.create(path, false, true);
                client.addChildListener(path, (parent, children) -> {
                    if (children.size() == providers.size()) {
                        heard.release();
                    }
                });
            }
        }

        void announce() throws InterruptedException {
            providers.push(URL.valueOf("dubbo://127.0.0.1:" + (20880 + providers.size())
                    + "/apps.Service?application=provider&dubbo=2.0.2&interface=apps.Service&methods=echo,setting&side=provider"));
            registry.register(providers.peek());
            heard.acquire(size);
        }

        void withdraw() throws InterruptedException {
            while (!providers.isEmpty()) {
                registry.unregister(providers.pop());
                heard.acquire(size);
            }
        }
    }
}
