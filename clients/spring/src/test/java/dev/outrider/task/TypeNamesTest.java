package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.InvalidMessageException;
import dev.outrider.MessageType;
import dev.outrider.Task;
import dev.outrider.json.PayloadCodecs;
import dev.outrider.test.InMemoryOutbox;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TypeNamesTest {
  interface Users {
    record Delete(long id) {}
  }

  interface Drafts {
    record Delete(long id) {}

    @MessageType("drafts.purge")
    record Purge(long id) {}

    record Archive(long id) {}
  }

  sealed interface Mail {
    record Welcome(String to) implements Mail {}

    record Reminder(String to) implements Mail {}

    record Delete(long id) implements Mail {}

    sealed interface Periodic extends Mail {}

    enum Digest implements Periodic { DAILY {} }
  }

  sealed interface Sms {
    record Reminder(String number) implements Sms {}
  }

  interface Job {
    record Resize(int width) implements Job {}
  }

  record ArchiveRequest(long id) {}

  static class Handlers {
    final List<Object> received = new ArrayList<>();

    @TaskHandler
    void deleteUser(Users.Delete task) {
      received.add(task);
    }

    @TaskHandler
    void purge(Drafts.Purge task) {
      received.add(task);
    }

    @TaskHandler("Archive")
    void archive(ArchiveRequest task) {
      received.add(task);
    }

    @TaskHandler
    void mail(Mail task) {
      received.add(task);
    }

    @TaskHandler
    void sms(Sms task) {}

    @TaskHandler
    void job(Job task) {}
  }

  private final Handlers bean = new Handlers();
  private final Loopback loopback = new Loopback(bean, PayloadCodecs.standalone());

  @Test
  void deliversEachClassToItsHandler() {
    var payloads = List.of(new Users.Delete(1), new Drafts.Purge(2), new Mail.Welcome("kim"), Mail.Digest.DAILY);
    payloads.forEach(payload -> loopback.deliver(Task.of(payload)));

    assertThat(bean.received).isEqualTo(payloads);
    assertThat(loopback.handlers().types()).containsExactly("Archive", "Delete", "Digest", "Job", "Mail", "Sms", "Welcome", "drafts.purge");
  }

  @Test
  void refusesAmbiguousNames() {
    assertRefused(new Drafts.Delete(42), "belongs to", "deleteUser");
    assertRefused(new Mail.Delete(42), "belongs to", "deleteUser");
    assertRefused(new Sms.Reminder("1"), "has no handler", "unique name");
    assertRefused(new Job.Resize(1), "has no handler", "seal the hierarchy");
    assertThat(bean.received).isEmpty();
  }

  @Test
  void convertsWhenEitherSideNamesTheType() {
    loopback.deliver(Task.of("Delete", new Drafts.Delete(1)));
    loopback.deliver(Task.of(new Drafts.Archive(2)));
    assertThat(bean.received).containsExactly(new Users.Delete(1), new ArchiveRequest(2));
  }

  @Test
  void testHelpersUseTheDeclaredType() {
    var outbox = new InMemoryOutbox();
    outbox.enqueue(Task.of(new Drafts.Purge(1)));
    assertThat(outbox.tasks(Drafts.Purge.class)).containsExactly(new Drafts.Purge(1));
    assertThat(loopback.handlers().run(new Drafts.Purge(1)).isComplete()).isTrue();
  }

  private void assertRefused(Object payload, String... words) {
    assertThatThrownBy(() -> loopback.deliver(Task.of(payload).header("a", "b")))
        .isInstanceOf(InvalidMessageException.class).hasMessageContainingAll(words);
    assertThatThrownBy(() -> loopback.handlers().run(payload)).hasMessageContainingAll(words);
  }
}
