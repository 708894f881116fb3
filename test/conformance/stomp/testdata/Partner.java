// The JMS client with which scenarios exchange messages. It serves a queue until its input ends. Usage: Partner.java QUEUE

import javax.jms.*;
import org.apache.activemq.ActiveMQConnectionFactory;

public class Partner {
    /** Replies with the request's body, and with properties that tell what JMS made of the request. */
    static void echo(Session s, Message request) throws JMSException {
        Message reply;
        if (request instanceof BytesMessage in) {
            var body = new byte[(int) in.getBodyLength()];
            in.readBytes(body);
            reply = s.createBytesMessage();
            ((BytesMessage) reply).writeBytes(body);
        } else {
            reply = s.createTextMessage(((TextMessage) request).getText());
        }
        reply.setJMSCorrelationID(request.getJMSCorrelationID());
        reply.setStringProperty("class", request.getClass().getSimpleName());
        reply.setStringProperty("seen", String.format("%s %d %d %s",
            request.getJMSType(), request.getJMSPriority(), request.getJMSDeliveryMode(), request.getObjectProperty("colour")));
        reply.setIntProperty("int", 1);
        reply.setBooleanProperty("boolean", true);
        s.createProducer(request.getJMSReplyTo()).send(reply);
    }

    /** Sends a question to a queue, and then the answer whose correlation id is the question's message id. */
    static void ask(Session s, Queue queue) throws JMSException {
        var producer = s.createProducer(queue);
        var question = s.createTextMessage("question");
        question.setJMSReplyTo(s.createTemporaryQueue());
        producer.send(question);
        var answer = s.createConsumer(question.getJMSReplyTo(), "JMSCorrelationID = '" + question.getJMSMessageID() + "'").receive(10_000);
        producer.send(s.createTextMessage("got " + (answer instanceof TextMessage text ? text.getText() : answer)));
    }

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> { // or the client's threads would keep the JVM alive
            e.printStackTrace();
            System.exit(1);
        });
        var connection = new ActiveMQConnectionFactory("guest", "guest", "tcp://" + System.getenv("OPENWIRE")).createConnection();
        var session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        session.createConsumer(session.createQueue(args[0])).setMessageListener(m -> {
            try {
                var s = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
                if (m.propertyExists("ask")) {
                    ask(s, s.createQueue(m.getStringProperty("ask")));
                } else {
                    echo(s, m);
                }
            } catch (JMSException e) {
                e.printStackTrace();
            }
        });
        connection.start();
        System.out.println("ready");
        System.in.read();
        connection.close();
    }
}
