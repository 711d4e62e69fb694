"""A steady load on each server, see kept_test.go. Argument: host:port,..."""
import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState


class Session:
    def __init__(self, server):
        self.done = self.failed = self.lost = 0
        self.client = KazooClient(server, timeout=40, connection_retry={"max_tries": -1, "max_delay": 0.5})
        self.client.add_listener(self.changed)
        self.client.start(60)
        self.path = self.client.create("/kazoo-", ephemeral=True, sequence=True)
        threading.Thread(target=self.run, daemon=True).start()

    def changed(self, state):
        if state != KazooState.CONNECTED:
            self.lost += 1

    def round(self):
        fired = threading.Event()
        _, stat = self.client.get(self.path, watch=lambda event: fired.set())
        self.client.set(self.path, b"value", version=stat.version)
        if not fired.wait(20):
            raise RuntimeError("no event")

    def run(self):
        while True:
            time.sleep(0.005)
            try:
                self.round()
                self.done += 1
            except Exception as e:
                print(repr(e), file=sys.stderr, flush=True)
                self.failed += 1


sessions = [Session(server) for server in sys.argv[1].split(",")]
while sys.stdin.readline():
    for s in sessions:
        print(s.done, s.failed, s.lost, "false", flush=True)
os._exit(0)
