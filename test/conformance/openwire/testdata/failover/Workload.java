import javax.jms.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/** The flows of the failover test. Each role has a connection of its own, and leaves reconnecting to the failover transport. */
class Workload {
    interface Step { void run(int number) throws Exception; }

    interface Listener { void on(TextMessage m) throws JMSException; }

    static Session session(String clientID, int mode) throws JMSException {
        var url = "failover:(tcp://" + System.getenv("OPENWIRE") + ")?maxReconnectDelay=200";
        var c = new ActiveMQConnectionFactory("guest", "guest", url).createConnection();
        c.setClientID(clientID);
        c.start();
        return c.createSession(mode == Session.SESSION_TRANSACTED, mode);
    }

    static Session session(String clientID) throws JMSException { return session(clientID, Session.AUTO_ACKNOWLEDGE); }

    /** Repeats a step with rising numbers. A step that fails has confirmed nothing. */
    static void repeat(int pause, Step step) {
        new Thread(() -> {
            for (int number = 0; ; number++) {
                try {
                    Thread.sleep(pause);
                    step.run(number);
                } catch (Exception e) {
                    System.err.println(e);
                }
            }
        }).start();
    }

    static void listen(MessageConsumer c, Listener listener) throws JMSException {
        c.setMessageListener(m -> {
            try {
                listener.on((TextMessage) m);
            } catch (JMSException e) {
                System.err.println(e);
            }
        });
    }

    /** Reports messages, whose bodies are "FLOW NUMBER". */
    static void report(MessageConsumer c, String event) throws JMSException {
        listen(c, m -> System.out.println(m.getText().replace(" ", " " + event + " ")));
    }

    static void produce(String flow, Destination d) throws JMSException {
        var s = session(flow + "-producer");
        var producer = s.createProducer(d);
        repeat(20, number -> {
            producer.send(s.createTextMessage(flow + " " + number));
            System.out.println(flow + " confirmed " + number);
        });
    }

    static void listener() throws JMSException {
        var s = session("listener");
        report(s.createConsumer(s.createQueue("listener")), "received");
        produce("listener", s.createQueue("listener"));
    }

    static void durable() throws JMSException {
        var s = session("durable");
        report(s.createDurableSubscriber(s.createTopic("durable"), "s"), "received");
        produce("durable", s.createTopic("durable"));
    }

    static void transacted() throws JMSException {
        var s = session("relay", Session.SESSION_TRANSACTED);
        Queue in = s.createQueue("in"), out = s.createQueue("out");
        var consumer = s.createConsumer(in);
        var producer = s.createProducer(out);
        repeat(0, number -> {
            try {
                producer.send(s.createTextMessage(((TextMessage) consumer.receive()).getText()));
                s.commit();
            } catch (JMSException e) {
                s.rollback();
                throw e;
            }
        });
        report(session("transacted").createConsumer(out), "received");
        produce("transacted", in);
    }

    /** A temporary queue loses its messages with its connection, so only a reply confirms a request. */
    static void request() throws JMSException {
        Session server = session("server"), client = session("client");
        Queue requests = client.createQueue("requests"), temporary = client.createTemporaryQueue();
        MessageProducer replier = server.createProducer(null), requester = client.createProducer(requests);
        listen(server.createConsumer(requests), m -> replier.send(m.getJMSReplyTo(), server.createTextMessage(m.getText())));
        var replies = client.createConsumer(temporary);
        repeat(20, number -> {
            var m = client.createTextMessage("request " + number);
            m.setJMSReplyTo(temporary);
            requester.send(m);
            for (TextMessage reply; (reply = (TextMessage) replies.receive(2000)) != null; ) {
                System.out.println(reply.getText().replace(" ", " received "));
                if (reply.getText().equals(m.getText())) {
                    System.out.println("request confirmed " + number);
                    break;
                }
            }
        });
    }

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> { // or the client's threads would keep the JVM alive
            e.printStackTrace();
            System.exit(1);
        });
        System.out.println("listener durable transacted request");
        var s = session("dead-letters");
        report(s.createConsumer(s.createQueue("ActiveMQ.DLQ")), "dead");
        listener();
        durable();
        transacted();
        request();
        System.in.read();
        System.exit(0);
    }
}
