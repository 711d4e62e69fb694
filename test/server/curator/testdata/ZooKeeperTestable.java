package org.apache.zookeeper;

import java.io.IOException;

/**
 * Takes the place of the class with which Curator pretends that a session has expired. The original announces the expiry before
 * it marks the client as closed. If Curator reacts in between, it closes the session on the server, which the tests do not expect.
 */
class ZooKeeperTestable implements Testable {
    private final ClientCnxn connection;

    ZooKeeperTestable(ClientCnxn connection) {
        this.connection = connection;
    }

    @Override
    public void injectSessionExpiration() {
        connection.state = ZooKeeper.States.CLOSED;
        queueEvent(new WatchedEvent(Watcher.Event.EventType.None, Watcher.Event.KeeperState.Expired, null));
        connection.eventThread.queueEventOfDeath();
        connection.sendThread.close();
    }

    @Override
    public void queueEvent(WatchedEvent event) {
        connection.eventThread.queueEvent(event);
    }

    @Override
    public void closeSocket() throws IOException {
        connection.sendThread.testableCloseSocket();
    }
}
