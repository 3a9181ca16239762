package dev.outrider.internal;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.time.Instant;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class IdGeneratorTest {
  @Test
  void followsTheVectors() throws IOException {
    JsonNode vectors = new ObjectMapper().readTree(new File("../testdata/ids.json"));
    var generator = new IdGenerator();
    for (JsonNode step : vectors.required("sequence")) {
      assertThat(generator.next(Instant.ofEpochMilli(step.get("unixMillis").asLong())).toString())
          .startsWith(step.get("prefix").asText())
          .matches(vectors.get("pattern").asText());
    }
  }

  @Test
  void differsBetweenProcessesWithTheSameClock() {
    Instant now = Instant.now();
    assertThat(Stream.generate(() -> new IdGenerator().next(now)).limit(1000).toList()).doesNotHaveDuplicates();
  }

  @Test
  void ascendsWhileTheClockStandsStill() {
    var generator = new IdGenerator();
    Instant now = Instant.now();
    assertThat(Stream.generate(() -> generator.next(now).toString()).limit(10_000).toList()).isSorted();
  }
}
