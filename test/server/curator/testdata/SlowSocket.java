package org.apache.zookeeper;

import java.io.IOException;
import java.util.Queue;
import org.apache.zookeeper.client.ZKClientConfig;

/** Delays each read and write of the Java client, so that the server seems far away. */
public class SlowSocket extends ClientCnxnSocketNIO {
    public SlowSocket(ZKClientConfig config) throws IOException {
        super(config);
    }

    @Override
    void doIO(Queue<ClientCnxn.Packet> pending, ClientCnxn connection) throws InterruptedException, IOException {
        Thread.sleep(75);
        super.doIO(pending, connection);
    }
}
