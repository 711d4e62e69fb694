package apps;

import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** Uses an application, and answers each command on its standard input with a line. Any failure ends the process. */
abstract class Driver {
    interface Task {
        void run() throws Exception;
    }

    private final AtomicInteger acknowledged = new AtomicInteger();
    private volatile boolean stopping;
    private Thread load;
    private int changes;

    /** Sets up what the requests need. */
    abstract void prepare() throws Exception;

    /** Makes the request with a number, and returns when it is acknowledged. */
    abstract void request(int number) throws Exception;

    /** Does something for which the application needs ZooKeeper. The name is new each time. */
    abstract void change(String name) throws Exception;

    /** Checks the results of the first count requests. */
    abstract void verify(int count) throws Exception;

    /** Carries out a command that only this application has. */
    abstract String command(String[] words) throws Exception;

    void serve() throws Exception {
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            System.out.println("answer: " + answer(lines.nextLine().split(" ")));
        }
    }

    private String answer(String[] words) throws Exception {
        switch (words[0]) {
            case "load":
                prepare();
                load = repeat(50, () -> {
                    request(acknowledged.get());
                    acknowledged.incrementAndGet();
                });
                return progress();
            case "work":
                change("change" + changes++);
                return progress();
            case "verify":
                stopping = true;
                load.join();
                verify(acknowledged.get());
                return "none of " + acknowledged + " requests was lost";
            default:
                return command(words);
        }
    }

    private String progress() throws Exception {
        int goal = acknowledged.get() + 12;
        await(() -> acknowledged.get() >= goal);
        return acknowledged + " requests so far";
    }

    /** Repeats a task in the background until the load ends. */
    Thread repeat(long pauseMillis, Task task) {
        var thread = new Thread(() -> {
            try {
                while (!stopping) {
                    task.run();
                    Thread.sleep(pauseMillis);
                }
            } catch (Throwable e) {
                Child.fail(e);
            }
        });
        thread.start();
        return thread;
    }

    /** Waits for a condition. The test limits the time. */
    static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(100);
        }
    }

    static void requireAll(String where, Set<Integer> found, int count) {
        var lost = IntStream.range(0, count).filter(n -> !found.contains(n)).boxed().toList();
        if (!lost.isEmpty()) {
            throw new AssertionError(where + " lacks the acknowledged requests " + lost);
        }
    }
}
