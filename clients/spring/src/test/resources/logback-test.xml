<configuration>
  <include resource="org/springframework/boot/logging/logback/defaults.xml"/>
  <include resource="org/springframework/boot/logging/logback/console-appender.xml"/>
  <root level="WARN">
    <appender-ref ref="CONSOLE"/>
  </root>
  <logger name="org.mariadb.jdbc.message.server.ErrorPacket" level="ERROR"/>
  <logger name="dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration" level="INFO"/>
</configuration>
