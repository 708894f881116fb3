import java.util.*;
import java.util.concurrent.*;
import javax.jms.*;
import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.listener.*;

/** Spring's JmsTemplate and listener container. */
class Spring extends Scenario {
    private static JmsTemplate template(ConnectionFactory factory) {
        var template = new JmsTemplate(factory);
        template.setReceiveTimeout(TIMEOUT);
        return template;
    }

    private void whileListening(SessionAwareMessageListener<Message> listener, Action action) throws Exception {
        var container = new DefaultMessageListenerContainer();
        container.setConnectionFactory(factory(QUICK_REDELIVERY));
        container.setDestinationName(name);
        container.setSessionTransacted(true);
        container.setConcurrentConsumers(2);
        container.setReceiveTimeout(100);
        container.setErrorHandler(e -> {});
        container.setMessageListener(listener);
        container.afterPropertiesSet();
        container.start();
        try {
            action.run();
        } finally {
            container.shutdown();
        }
    }

    private void convertAndBrowse(JmsTemplate template) {
        var values = List.of("text", new byte[] {0, 1}, Map.of("n", 1));
        for (var value : values) template.convertAndSend(name, value);
        equal(3, template.browse(name, (s, browser) -> Collections.list((Enumeration<?>) browser.getEnumeration()).size()));
        for (var value : values) equal(value, template.receiveAndConvert(name));
    }

    public void template() throws Exception { convertAndBrowse(template(factory(""))); }

    public void cachingFactory() throws Exception {
        var factory = new CachingConnectionFactory(factory(""));
        convertAndBrowse(template(factory));
        factory.destroy();
        expectLeft();
    }

    public void sendAndReceive() throws Exception {
        var factory = new CachingConnectionFactory(factory(""));
        whileListening((m, s) -> send(s, m.getJMSReplyTo(), "re: " + body(m)), () -> {
            for (var number : numbers(3)) equal("re: " + number, body(template(factory).sendAndReceive(name, s -> text(number))));
        });
        factory.destroy();
    }

    public void transactedContainer() throws Exception {
        var out = session.createQueue(name + ".out");
        var results = consumer(out);
        var failed = ConcurrentHashMap.newKeySet();
        fill(queue, 10);
        whileListening((m, s) -> {
            send(s, out, body(m));
            // A JMSException would make the container close its connection under the other listener, whose commit then lacks its acknowledgement.
            if (failed.add(body(m))) throw new RuntimeException("the first attempt fails");
        }, () -> expectInAnyOrder(results, numbers(10)));
        expectNoMore(results, out);
        expectLeft();
    }
}
