// An ActiveMQ broker without JMX. Usage: Peer.java DIRECTORY OPENWIRE-ADDRESS STOMP-ADDRESS

import java.util.List;
import org.apache.activemq.broker.BrokerPlugin;
import org.apache.activemq.broker.BrokerService;
import org.apache.activemq.security.AuthenticationUser;
import org.apache.activemq.security.SimpleAuthenticationPlugin;

public class Peer {
    public static void main(String[] args) throws Exception {
        var broker = new BrokerService();
        broker.setDataDirectory(args[0]);
        broker.setUseJmx(false);
        broker.setSchedulerSupport(true);
        broker.setPlugins(new BrokerPlugin[] {new SimpleAuthenticationPlugin(List.of(new AuthenticationUser("guest", "guest", "users")))});
        broker.addConnector("tcp://" + args[1]);
        broker.addConnector("stomp://" + args[2]);
        broker.start();
        broker.waitUntilStopped();
    }
}
