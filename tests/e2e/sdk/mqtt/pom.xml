<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of HiveMQ's client, for tests/e2e/sdk/build, which copies them. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dunlin</groupId>
    <artifactId>tests</artifactId>
    <version>1</version>
    <relativePath>../../../harness/pom.xml</relativePath>
  </parent>
  <artifactId>mqtt-for-tests</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>com.hivemq</groupId>
      <artifactId>hivemq-mqtt-client</artifactId>
      <version>1.4.2</version>
    </dependency>
  </dependencies>
</project>
