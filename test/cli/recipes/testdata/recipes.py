"""Holds each kind of kazoo's locks several times. Arguments: servers, directory of the histories, rounds."""
import os
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient

servers, directory, rounds = sys.argv[1], sys.argv[2], int(sys.argv[3])


def connect():
    retry = {"max_tries": -1, "max_delay": 0.5}
    zk = KazooClient(hosts=servers, timeout=30, connection_retry=retry, command_retry=retry)
    zk.start(timeout=60)
    return zk


def write(history, line):
    with open(os.path.join(directory, history), "a") as f:
        f.write(line + "\n")


def section(history, who, mode):
    write(history, "begin %s %s" % (who, mode))
    time.sleep(0.03)
    write(history, "end " + who)


def hold(lock, *words):
    lock.acquire()
    try:
        section(*words)
    finally:
        lock.release()


zk = connect()
kinds = [
    lambda: hold(zk.Lock("/kazoo-mutex", "lock of kazoo"), "kazoo-mutex", "mutex", "exclusive"),
    lambda: hold(zk.WriteLock("/kazoo-rw"), "kazoo-rw", "writer", "exclusive"),
    lambda: zk.Election("/kazoo-election").run(section, "kazoo-election", "election", "exclusive"),
    lambda: hold(zk.Semaphore("/kazoo-semaphore", max_leases=2), "kazoo-semaphore", "semaphore1", "slot"),
    lambda: hold(zk.Semaphore("/kazoo-semaphore", max_leases=2), "kazoo-semaphore", "semaphore2", "slot"),
]
begin = threading.Event()

# A ReadLock of kazoo also waits for writers that come later, which wait for it. So there is only one writer here: it waits for
# the first reader, and the second reader waits for it.
reader = zk.ReadLock("/kazoo-reader")
reader.acquire()
write("kazoo-reader", "begin reader1 shared")


def readers():
    while len(zk.retry(reader.contenders)) < 2:
        time.sleep(0.01)
    write("kazoo-reader", "end reader1")
    reader.release()
    hold(zk.ReadLock("/kazoo-reader"), "kazoo-reader", "reader2", "shared")


def run(kind, times):
    try:
        begin.wait()
        for _ in range(times):
            kind()
    except BaseException:
        traceback.print_exc()
        os._exit(1)


threads = [threading.Thread(target=run, args=(kind, rounds)) for kind in kinds] + [threading.Thread(target=run, args=(readers, 1))]
for t in threads:
    t.start()
print("ready", flush=True)
sys.stdin.readline()
begin.set()
for t in threads:
    t.join()
zk.stop()
