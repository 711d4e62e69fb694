package org.apache.curator.test;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;

/** Takes the place of the class with which Curator's tests start a server, and starts the program in $ZKCTL. */
public class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
    private Process process;
    private int port;

    @Override
    public void start(QuorumPeerConfigBuilder builder) {
        try {
            Properties keys = builder.buildProperties();
            port = Integer.parseInt(keys.getProperty("clientPort"));
            if (port == 0) { // any port, which only an embedded server can report
                port = InstanceSpec.getRandomPort();
                keys.setProperty("clientPort", "" + port);
            }
            keys.setProperty("clientPortAddress", "127.0.0.1");
            keys.setProperty("admin.enableServer", "false");
            keys.setProperty("preAllocSize", "1024");
            keys.setProperty("fastFailover", "false");
            StringBuilder text = new StringBuilder();
            keys.forEach((key, value) -> text.append(key + "=" + value + "\n"));
            Path data = Files.createDirectories(Path.of(keys.getProperty("dataDir")));
            Path config = Files.writeString(data.resolve("zoo.cfg"), text);
            Path log = config.resolveSibling("server.log");

            // The tests configure the server with their own system properties.
            StringBuilder flags = new StringBuilder();
            for (String name : System.getProperties().stringPropertyNames()) {
                if (name.matches("znode\\..*|readonlymode\\..*|zookeeper\\.extendedTypesEnabled")) {
                    flags.append(" -D" + name + "=" + System.getProperty(name));
                }
            }
            ProcessBuilder command = new ProcessBuilder(System.getenv("ZKCTL"), "server", "start-foreground", "--config", config.toString());
            command.environment().put("SERVER_JVMFLAGS", flags.toString());
            process = command.redirectErrorStream(true).redirectOutput(log.toFile()).start();
            Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));

            boolean standalone = text.indexOf("server.") < 0;
            while (!answers(standalone ? "Mode:" : "")) {
                if (!process.isAlive()) {
                    throw new IOException("the server ended:\n" + Files.readString(log));
                }
                Thread.sleep(20);
            }
        } catch (Exception e) {
            throw new FailedServerStartException(e);
        }
    }

    private boolean answers(String want) {
        try (Socket socket = new Socket("127.0.0.1", port)) {
            socket.getOutputStream().write("srvr".getBytes());
            return new String(socket.getInputStream().readAllBytes()).contains(want);
        } catch (IOException e) {
            return false;
        }
    }

    @Override
    public int getClientPort() {
        return port;
    }

    @Override
    public void kill() {
        try {
            if (process != null) {
                process.destroyForcibly().waitFor();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        kill();
    }
}
