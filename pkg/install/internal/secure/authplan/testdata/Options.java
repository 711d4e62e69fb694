import java.nio.charset.StandardCharsets;
import java.util.Base64;
import javax.security.auth.login.Configuration;

/** Prints the options of the sections of a JAAS file as ZooKeeper gets them: SECTION KEY BASE64. */
public class Options {
    public static void main(String[] sections) {
        for (String section : sections) {
            for (var module : Configuration.getConfiguration().getAppConfigurationEntry(section)) {
                module.getOptions().forEach((key, value) -> System.out.println(section + " " + key + " "
                    + Base64.getEncoder().encodeToString(value.toString().getBytes(StandardCharsets.UTF_8))));
            }
        }
    }
}
