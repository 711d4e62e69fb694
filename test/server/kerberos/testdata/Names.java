import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Constructor;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.login.Configuration;
import javax.security.sasl.AuthorizeCallback;
import org.apache.zookeeper.server.auth.KerberosName;
import org.apache.zookeeper.server.auth.SaslServerCallbackHandler;

/** Reads lines of rules, removeHost, removeRealm and a principal, with tabs between them, and prints the id that Apache's server gives. */
public class Names {
    public static void main(String[] args) throws Exception {
        Constructor<?> make = SaslServerCallbackHandler.class.getConstructors()[0]; // its argument differs between releases
        boolean takesUsers = make.getParameterTypes()[0] == Map.class;
        CallbackHandler handler = (CallbackHandler) make.newInstance(takesUsers ? Map.of() : Configuration.getConfiguration());
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            String[] field = line.split("\t");
            System.setProperty("zookeeper.security.auth_to_local", field[0]);
            System.setProperty("zookeeper.kerberos.removeHostFromPrincipal", field[1]);
            System.setProperty("zookeeper.kerberos.removeRealmFromPrincipal", field[2]);
            AuthorizeCallback login = new AuthorizeCallback(field[3], field[3]);
            try {
                KerberosName.setConfiguration();
                handler.handle(new Callback[] {login});
                System.out.println("id " + login.getAuthorizedID());
            } catch (RuntimeException e) {
                System.out.println("refused");
            }
        }
    }
}
