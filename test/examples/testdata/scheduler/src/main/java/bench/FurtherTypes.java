package bench;

import dev.outrider.task.TaskHandler;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;

/** Adds 19 task types with empty handlers. */
@Component
@Profile("types")
class FurtherTypes {
  @TaskHandler("Job1")
  void job1() {}

  @TaskHandler("Job2")
  void job2() {}

  @TaskHandler("Job3")
  void job3() {}

  @TaskHandler("Job4")
  void job4() {}

  @TaskHandler("Job5")
  void job5() {}

  @TaskHandler("Job6")
  void job6() {}

  @TaskHandler("Job7")
  void job7() {}

  @TaskHandler("Job8")
  void job8() {}

  @TaskHandler("Job9")
  void job9() {}

  @TaskHandler("Job10")
  void job10() {}

  @TaskHandler("Job11")
  void job11() {}

  @TaskHandler("Job12")
  void job12() {}

  @TaskHandler("Job13")
  void job13() {}

  @TaskHandler("Job14")
  void job14() {}

  @TaskHandler("Job15")
  void job15() {}

  @TaskHandler("Job16")
  void job16() {}

  @TaskHandler("Job17")
  void job17() {}

  @TaskHandler("Job18")
  void job18() {}

  @TaskHandler("Job19")
  void job19() {}
}
