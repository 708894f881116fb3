<?xml version="1.0"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <journal-type>NIO</journal-type>
    <cluster-password>hidden</cluster-password>
    <acceptors>
      <acceptor name="all">tcp://0.0.0.0:61616?protocols=CORE,AMQP,STOMP,MQTT,OPENWIRE;useEpoll=true</acceptor>
      <acceptor name="stomp">tcp://0.0.0.0:61613?protocols=STOMP</acceptor>
      <acceptor name="hornetq">tcp://0.0.0.0:5445?protocols=HORNETQ</acceptor>
      <acceptor name="inside">vm://0</acceptor>
    </acceptors>
    <xi:include href="${artemis.instance}/etc/security.xml"/>
    <address-settings>
      <address-setting match="#">
        <dead-letter-address>DLQ</dead-letter-address>
        <expiry-address>Expired</expiry-address>
        <max-size-bytes>-1</max-size-bytes>
      </address-setting>
      <address-setting match="orders.#">
        <max-delivery-attempts>3</max-delivery-attempts>
        <redelivery-delay>500</redelivery-delay>
        <redelivery-delay-multiplier>2</redelivery-delay-multiplier>
        <max-size-bytes>10MB</max-size-bytes>
        <address-full-policy>FAIL</address-full-policy>
        <slow-consumer-policy>KILL</slow-consumer-policy>
      </address-setting>
      <address-setting match="prices">
        <default-last-value-key>symbol</default-last-value-key>
        <expiry-delay>60000</expiry-delay>
      </address-setting>
    </address-settings>
    <addresses>
      <address name="orders.new"><anycast><queue name="orders.new" exclusive="true"/></anycast></address>
      <address name="orders.old"><anycast><queue name="orders.old"/></anycast></address>
      <address name="pay.salaries"><anycast><queue name="payroll"/></anycast></address>
      <address name="prices"><multicast>
        <queue name="dear"><filter string="price > 100"/></queue>
        <queue name="urgent"><filter string="AMQPriority > 4"/></queue>
        <queue name="board"/>
      </multicast></address>
      <address name="news"><multicast/></address>
    </addresses>
    <diverts>
      <divert name="moved"><address>orders.old</address><forwarding-address>orders.new</forwarding-address><exclusive>true</exclusive></divert>
      <divert name="tell"><address>prices</address><forwarding-address>news</forwarding-address></divert>
      <divert name="copy"><address>orders.new</address><forwarding-address>news</forwarding-address></divert>
    </diverts>
  </core>
</configuration>
