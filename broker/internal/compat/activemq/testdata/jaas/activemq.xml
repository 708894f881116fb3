<amq:broker xmlns:amq="http://activemq.apache.org/schema/core">
  <amq:plugins><amq:jaasAuthenticationPlugin configuration="shop"/></amq:plugins>
  <amq:sslContext><amq:sslContext keyStore="broker.ks" keyStorePassword="hidden"/></amq:sslContext>
  <amq:transportConnectors>
    <amq:transportConnector uri="auto+nio+ssl://0.0.0.0:5671?transport.needClientAuth=true"/>
  </amq:transportConnectors>
</amq:broker>
