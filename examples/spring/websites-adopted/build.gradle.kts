plugins {
    kotlin("jvm") version "2.2.21"
    kotlin("plugin.spring") version "2.2.21"
    id("org.springframework.boot") version "3.5.7"
}

repositories {
    exclusiveContent {
        forRepository { mavenLocal() }
        filter { includeGroup("io.github.outrider-dev") }
    }
    mavenCentral()
}

dependencies {
    implementation(platform("org.springframework.boot:spring-boot-dependencies:3.5.7"))
    implementation("io.github.outrider-dev:outrider-spring-boot-embedded:0.10.0")
    implementation("org.springframework.boot:spring-boot-starter-web")
    implementation(kotlin("reflect"))
    runtimeOnly("org.flywaydb:flyway-mysql")
    runtimeOnly("com.mysql:mysql-connector-j")
    testImplementation("org.springframework.boot:spring-boot-starter-test")
    testRuntimeOnly("org.junit.platform:junit-platform-launcher")
}

tasks.test { useJUnitPlatform() }
