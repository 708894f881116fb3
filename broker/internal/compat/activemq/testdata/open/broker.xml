<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
  <security-enabled>false</security-enabled>
  <acceptors><acceptor name="all">tcp://0.0.0.0:61616</acceptor></acceptors>
</core></configuration>
