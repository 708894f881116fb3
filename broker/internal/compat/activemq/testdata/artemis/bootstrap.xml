<broker xmlns="http://activemq.apache.org/schema">
  <jaas-security domain="shop"/>
  <server configuration="file:/var/lib/artemis/etc/broker.xml"/>
  <web path="web"/>
</broker>
