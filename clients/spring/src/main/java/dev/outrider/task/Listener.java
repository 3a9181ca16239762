package dev.outrider.task;

import dev.outrider.EventContext;
import dev.outrider.MessageType;
import dev.outrider.OutboxListener;
import dev.outrider.OutboxListener.From;
import dev.outrider.PayloadCodec;
import dev.outrider.inbox.CurrentMessage;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.core.annotation.AnnotationUtils;

/**
 * The {@link OutboxListener} methods that share a name.
 *
 * <p>An event goes to the method that declares its type, or else to the one that takes a sealed
 * supertype, or else to the one for all types. Any ambiguity stops the start, because the listener
 * would otherwise pass over events without an error.
 */
final class Listener {
  /** The method for a type. */
  record Receiver(PayloadMethod method, boolean allowMissingFields) {
    TaskOutcome run(EventContext event, PayloadCodec codec) {
      return CurrentMessage.call(event.id(), PayloadMethod::completes,
          () -> method.run(event.body(), codec, allowMissingFields, event));
    }

    private Map<String, List<Receiver>> subclassesByType() {
      return method.forSubclasses().map(subclass -> new Receiver(subclass, allowMissingFields))
          .collect(Collectors.groupingBy(subclass -> subclass.method().payloadName()));
    }
  }

  private final String name;
  private final Map<String, Receiver> byType = new TreeMap<>();
  private @Nullable Receiver forAllTypes;
  private From from = From.UNSPECIFIED;

  Listener(String name, List<AnnotatedMethod<OutboxListener>> methods) {
    this.name = name;
    var inherited = new HashMap<String, List<Receiver>>();
    for (AnnotatedMethod<OutboxListener> found : methods) {
      OutboxListener declared = found.annotation();
      var method = new PayloadMethod(found, List.of(EventContext.class));
      final var receiver = new Receiver(method, declared.allowMissingFields());
      method.require(!name.isBlank(), "needs a name, as in @OutboxListener(\"order-view\")");
      method.require(method.payloadType() != TaskContext.class,
          "must take an EventContext instead of a TaskContext");
      setFrom(method, declared.from());
      if (declared.allTypes()) {
        method.require(declared.types().length == 0, "cannot have both types and allTypes");
        requireOnly(forAllTypes, receiver, "all types");
        forAllTypes = receiver;
      } else if (declared.types().length > 0) {
        addNamedTypes(receiver, declared.types());
      } else {
        add(typeOfPayload(method), receiver);
        receiver.subclassesByType().forEach((type, subclasses) ->
            inherited.computeIfAbsent(type, _ -> new ArrayList<>()).addAll(subclasses));
      }
    }
    inherited.keySet().removeAll(byType.keySet());
    inherited.forEach((type, subclasses) -> subclasses.forEach(subclass -> add(type, subclass)));
  }

  private void setFrom(PayloadMethod method, From declared) {
    if (declared != From.UNSPECIFIED) {
      method.require(from == From.UNSPECIFIED || from == declared, "has from = " + declared
          + ", but another method of the listener \"" + name + "\" has from = " + from);
      from = declared;
    }
  }

  private void addNamedTypes(Receiver receiver, String[] types) {
    Map<String, List<Receiver>> subclasses = receiver.subclassesByType();
    for (String type : types) {
      receiver.method().require(
          !type.isEmpty(), "has an empty type; for events without one, use allTypes = true");
      List<Receiver> named = subclasses.getOrDefault(type, List.of());
      add(type, named.size() == 1 ? named.getFirst() : receiver);
    }
  }

  private static String typeOfPayload(PayloadMethod method) {
    String remedy = "name its events, as in types = \"OrderPlaced\", or set allTypes = true";
    method.require(method.hasNamedPayload(), "has no payload class that names a type; " + remedy);
    Class<?> payload = method.payloadClass();
    method.require(
        !Modifier.isAbstract(payload.getModifiers()) || payload.isSealed()
            || AnnotationUtils.findAnnotation(payload, MessageType.class) != null,
        "would receive nothing, because events have the types of the subclasses of "
            + payload.getSimpleName() + "; seal it, or " + remedy);
    return method.payloadName();
  }

  private void add(String type, Receiver receiver) {
    requireOnly(byType.put(type, receiver), receiver, "the type \"" + type + "\"");
  }

  private void requireOnly(@Nullable Receiver other, Receiver receiver, String selection) {
    if (other != null) {
      throw new IllegalStateException("the listener \"%s\" receives %s twice: in %s and in %s"
          .formatted(name, selection, other.method(), receiver.method()));
    }
  }

  @Nullable Receiver receiverOf(String type) {
    return byType.getOrDefault(type, forAllTypes);
  }

  /** Describes the listener to the child process. */
  Map<String, Object> entry() {
    var entry = new HashMap<String, Object>(Map.of(
        "name", name, "types", forAllTypes == null ? List.copyOf(byType.keySet()) : List.of()));
    if (from != From.UNSPECIFIED) {
      entry.put("from", from.name().toLowerCase(Locale.ROOT));
    }
    return entry;
  }
}
