<security-settings xmlns="urn:activemq:core">
  <security-setting match="#">
    <permission type="send" roles="staff"/>
    <permission type="consume" roles="staff"/>
    <permission type="createNonDurableQueue" roles="staff"/>
    <permission type="manage" roles="staff"/>
  </security-setting>
  <security-setting match="pay.#">
    <permission type="send" roles="pay"/>
    <permission type="consume" roles="pay"/>
    <permission type="browse" roles="pay,staff"/>
    <permission type="createAddress" roles="pay"/>
    <permission type="createDurableQueue" roles="pay"/>
    <permission type="deleteDurableQueue" roles="pay"/>
  </security-setting>
  <security-setting match="prices::board">
    <permission type="consume" roles="pay"/>
  </security-setting>
</security-settings>
