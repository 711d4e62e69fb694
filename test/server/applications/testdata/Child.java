package apps;

import java.util.Arrays;

/** Runs a main class, and does not outlive the test's process. Arguments: CLASS ARGUMENT... */
public class Child {
    public static void main(String[] args) {
        ProcessHandle.current().parent().orElseThrow().onExit().thenRun(() -> Runtime.getRuntime().halt(1));
        try {
            Object rest = Arrays.copyOfRange(args, 1, args.length);
            Class.forName(args[0]).getMethod("main", String[].class).invoke(null, rest);
        } catch (Throwable e) {
            fail(e);
        }
    }

    static void fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
