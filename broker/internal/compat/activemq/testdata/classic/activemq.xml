<beans xmlns="http://www.springframework.org/schema/beans">
  <bean class="org.springframework.beans.factory.config.PropertyPlaceholderConfigurer">
    <property name="locations"><value>file:${activemq.conf}/credentials.properties</value></property>
  </bean>
  <broker xmlns="http://activemq.apache.org/schema/core" brokerName="shop" schedulerSupport="true">
    <destinations>
      <queue physicalName="orders.new,orders.paid"/>
      <topic physicalName="prices"/>
    </destinations>
    <destinationInterceptors><virtualDestinationInterceptor><virtualDestinations>
      <virtualTopic name="Events.>" prefix="Reader.*." selectorAware="true"/>
      <compositeQueue name="orders.in"><forwardTo>
        <queue physicalName="orders.new"/>
        <filteredDestination selector="total > 1000" topic="orders.large"/>
      </forwardTo></compositeQueue>
      <compositeQueue name="orders.copied" forwardOnly="false"><forwardTo><queue physicalName="audit"/></forwardTo></compositeQueue>
      <compositeTopic name="prices.>"><forwardTo><queue physicalName="audit"/></forwardTo></compositeTopic>
    </virtualDestinations></virtualDestinationInterceptor></destinationInterceptors>
    <destinationPolicy><policyMap><policyEntries>
      <policyEntry queue=">" memoryLimit="5mb">
        <deadLetterStrategy><individualDeadLetterStrategy queuePrefix="DLQ." processExpired="false"/></deadLetterStrategy>
      </policyEntry>
      <policyEntry queue="orders.>">
        <deadLetterStrategy><sharedDeadLetterStrategy><deadLetterQueue><queue physicalName="failed"/></deadLetterQueue></sharedDeadLetterStrategy></deadLetterStrategy>
      </policyEntry>
      <policyEntry queue="orders.paid" prioritizedMessages="true"/>
      <policyEntry queue="metrics.*"><deadLetterStrategy><discarding/></deadLetterStrategy></policyEntry>
      <policyEntry topic=">" producerFlowControl="false"/>
    </policyEntries></policyMap></destinationPolicy>
    <networkConnectors><networkConnector uri="static:(tcp://other:61616)" password="hidden"/></networkConnectors>
    <plugins>
      <statisticsBrokerPlugin/>
      <simpleAuthenticationPlugin anonymousAccessAllowed="true" anonymousGroup="visitors"><users>
        <authenticationUser username="ann" password="${ann.password}" groups="admins"/>
        <authenticationUser username="jörg" password="secret" groups="sales, visitors"/>
        <authenticationUser username="eve" password="${eve.password}" groups="sales"/>
      </users></simpleAuthenticationPlugin>
      <authorizationPlugin><map><authorizationMap>
        <authorizationEntries>
          <authorizationEntry queue=">" read="admins" write="admins" admin="admins"/>
          <authorizationEntry queue="orders.>" read="sales" write="sales"/>
          <authorizationEntry queue="orders.*.draft,notes" admin="sales"/>
          <authorizationEntry queue="amq.topic" write="sales"/>
          <authorizationEntry queue="report*" read="visitors"/>
          <authorizationEntry topic="prices.>" read="*" write="sales" admin="sales"/>
        </authorizationEntries>
        <tempDestinationAuthorizationEntry><tempDestinationAuthorizationEntry read="sales" write="sales" admin="sales"/></tempDestinationAuthorizationEntry>
      </authorizationMap></map></authorizationPlugin>
    </plugins>
    <transportConnectors>
      <transportConnector name="openwire" uri="nio://0.0.0.0:61616?maximumConnections=1000"/>
      <transportConnector name="stomp" uri="stomp+nio://10.0.0.5:${stomp.port:61613}"/>
      <transportConnector name="web" uri="ws://0.0.0.0:61614"/>
      <transportConnector name="tunnel" uri="http://0.0.0.0:8080"/>
    </transportConnectors>
  </broker>
  <import resource="jetty.xml"/>
</beans>
