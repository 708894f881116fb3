import java.util.*;
import java.util.concurrent.*;
import javax.jms.*;
import org.apache.activemq.ActiveMQMessageConsumer;

/** Prefetch, browsers, and the choice among a queue's consumers. */
class Consumers extends Scenario {
    private MessageConsumer consumer(String options) throws JMSException {
        return session("", AUTO).createConsumer(session.createQueue(name + "?" + options));
    }

    private List<String> browse(Session s, String selector) throws JMSException {
        var browser = s.createBrowser(queue, selector);
        var bodies = new ArrayList<String>();
        for (Enumeration<?> e = browser.getEnumeration(); e.hasMoreElements(); ) bodies.add(body(e.nextElement()));
        browser.close();
        return bodies;
    }

    public void listener() throws Exception {
        var got = new LinkedBlockingQueue<Message>();
        consumer("consumer.prefetchSize=3").setMessageListener(got::add);
        fill(queue, 20);
        for (var number : numbers(20)) equal(number, body(take(got)));
    }

    public void prefetchZero() throws Exception {
        MessageConsumer first = consumer("consumer.prefetchSize=0"), second = consumer("consumer.prefetchSize=0");
        send(queue, "a", "b", "c");
        expect(second, "a");
        expect(first, "b");
        expect(second, "c");
    }

    public void prefetchZeroTimeout() throws Exception {
        var c = consumer("consumer.prefetchSize=0");
        equal(null, c.receive(100));
        equal(null, c.receiveNoWait());
        expectLeft(); // the pulls that have ended take nothing
        send(queue, "a");
        equal("a", body(c.receive()));
    }

    public void prefetchOne() throws Exception {
        var slow = session("jms.prefetchPolicy.all=1", CLIENT).createConsumer(queue);
        send(queue, "a", "b", "c");
        await("the prefetch", () -> ((ActiveMQMessageConsumer) slow).getMessageSize() == 1);
        expectLeft("b", "c");
        expect(slow, "a");
    }

    public void receiveWithTimeout() throws Exception {
        var c = consumer(queue);
        equal(null, c.receive(100));
        expectNoMore(c, queue);
    }

    public void receiveNoWait() throws Exception {
        for (var options : List.of("consumer.prefetchSize=0", "consumer.prefetchSize=10")) {
            var c = consumer(options);
            equal(null, c.receiveNoWait());
            send(queue, "a");
            await("the message", () -> c.receiveNoWait() != null);
            c.close();
        }
    }

    public void browser() throws Exception {
        send(queue, "a", "b");
        equal(List.of("a", "b"), browse(session, null));
        equal(List.of("a", "b"), browse(session, null));
        equal(false, expect(consumer(queue), "a", "b").getJMSRedelivered());
    }

    public void browserOfEmptyQueue() throws Exception { equal(List.of(), browse(session, null)); }

    public void browserWithSelector() throws Exception {
        send(queue, "a");
        send(queue, "b", m -> m.setIntProperty("n", 1));
        equal(List.of("b"), browse(session, "n = 1"));
        equal(List.of(), browse(session, "n = 2"));
    }

    public void browserBeyondPrefetch() throws Exception {
        fill(queue, 100);
        equal(List.of(numbers(100)), browse(session("jms.prefetchPolicy.all=7", AUTO), null));
    }

    public void competing() throws Exception {
        MessageConsumer first = consumer("consumer.prefetchSize=1"), second = consumer("consumer.prefetchSize=1");
        send(queue, "a", "b");
        equal(Set.of("a", "b"), new HashSet<>(List.of(body(receive(first)), body(receive(second)))));
    }

    public void groups() throws Exception {
        record Delivery(MessageConsumer owner, Message message) {}
        var got = new LinkedBlockingQueue<Delivery>();
        var consumers = List.of(consumer("consumer.prefetchSize=100"), consumer("consumer.prefetchSize=100"));
        for (var c : consumers) c.setMessageListener(m -> got.add(new Delivery(c, m)));
        var owners = new HashMap<String, MessageConsumer>();
        for (int i = 0; i < 15; i++) {
            var group = "g" + i % 3;
            send(queue, group, m -> m.setStringProperty("JMSXGroupID", group));
        }
        for (int i = 0; i < 15; i++) {
            var d = take(got);
            equal(owners.computeIfAbsent(body(d.message), group -> d.owner), d.owner);
        }
        owners.get("g0").close();
        send(queue, "moved", m -> m.setStringProperty("JMSXGroupID", "g0"));
        equal("moved", body(take(got).message));
    }

    public void exclusive() throws Exception {
        MessageConsumer first = consumer("consumer.exclusive=true"), second = consumer("consumer.exclusive=true");
        fill(queue, 10);
        expect(first, numbers(10));
        first.close();
        expectNoMore(second, queue);
    }

    public void exclusiveBeforeOthers() throws Exception {
        MessageConsumer other = consumer(queue), exclusive = consumer("consumer.exclusive=true");
        fill(queue, 10);
        expect(exclusive, numbers(10));
        exclusive.close();
        expectNoMore(other, queue);
    }

    public void priority() throws Exception {
        MessageConsumer low = consumer("consumer.priority=1"), high = consumer("consumer.priority=9");
        fill(queue, 10);
        expect(high, numbers(10));
        high.close();
        expectNoMore(low, queue);
    }
}
