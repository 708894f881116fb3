import javax.jms.*;

/** Each selector skips one message and takes the next, from a queue and from a topic. */
class Selectors extends Scenario {
    private void selects(String selector, Change match) throws Exception {
        for (var d : new Destination[] {queue, topic}) {
            var c = session.createConsumer(d, selector);
            send(d, "skipped");
            send(d, "selected", match);
            expect(c, "selected");
            c.close();
        }
        expectLeft("skipped");
    }

    public void type() throws Exception { selects("JMSType = 'order'", m -> m.setJMSType("order")); }

    public void correlationID() throws Exception { selects("JMSCorrelationID = 'ID:a-1:2'", m -> m.setJMSCorrelationID("ID:a-1:2")); }

    public void priority() throws Exception { selects("JMSPriority > 4", m -> m.setJMSPriority(5)); }

    public void groupID() throws Exception { selects("JMSXGroupID = 'g'", m -> m.setStringProperty("JMSXGroupID", "g")); }

    public void deliveryMode() throws Exception {
        selects("JMSDeliveryMode = 'NON_PERSISTENT'", m -> m.setJMSDeliveryMode(DeliveryMode.NON_PERSISTENT));
    }

    public void numbers() throws Exception {
        selects("n * 2 BETWEEN 5 AND 7 AND price < 1.5 AND urgent", m -> {
            m.setShortProperty("n", (short) 3);
            m.setDoubleProperty("price", 1.25);
            m.setBooleanProperty("urgent", true);
        });
    }

    public void strings() throws Exception {
        selects("s LIKE 'it''s!_%' ESCAPE '!' AND s IN ('x', 'it''s_me') AND absent IS NULL", m -> m.setStringProperty("s", "it's_me"));
    }

    public void unknownIsNotFalse() throws Exception { selects("NOT (n = 1)", m -> m.setIntProperty("n", 2)); }

    public void messageID() throws Exception {
        send(queue, "skipped");
        var id = send(queue, "selected", m -> {}).getJMSMessageID();
        expect(session.createConsumer(queue, "JMSMessageID = '" + id + "'"), "selected");
    }
}
