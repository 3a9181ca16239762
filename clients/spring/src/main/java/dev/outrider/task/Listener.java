package dev.outrider.task;

import dev.outrider.Event;
import dev.outrider.EventContext;
import dev.outrider.MessageType;
import dev.outrider.OutboxListener;
import dev.outrider.OutboxListener.From;
import dev.outrider.PayloadCodec;
import dev.outrider.inbox.CurrentMessage;
import dev.outrider.inbox.Idempotent;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/**
 * The {@link OutboxListener} methods that share a name.
 *
 * <p>An event goes to the method that declares its type, or else to the one that takes a sealed
 * supertype, or else to the one for all types. Any ambiguity stops the start, because the listener
 * would otherwise pass over events without an error.
 */
final class Listener {
  /** The method for a type. The type of the method for all other types is empty. */
  record Receiver(String type, PayloadMethod method, AnnotatedMethod<OutboxListener> source)
      implements Recipient {
    TaskOutcome run(EventContext event, PayloadCodec codec) {
      boolean allowMissingFields = source.annotation().allowMissingFields();
      return CurrentMessage.call(event.id(), PayloadMethod::completes,
          () -> method.run(event.body(), codec, allowMissingFields, event));
    }

    @Override
    public boolean selectsByClass() {
      return source.annotation().types().length == 0 && !source.annotation().allTypes();
    }
  }

  private static final Pattern AGGREGATE_TERM = Pattern.compile("(^|\\s)!?aggregate(_type)?:");
  private static final List<String> TRANSACTIONAL = List.of(Idempotent.class.getName(),
      "org.springframework.transaction.annotation.Transactional",
      "jakarta.transaction.Transactional");

  private final String name;
  private final List<AnnotatedMethod<OutboxListener>> methods;
  private final Map<String, Receiver> byType = new TreeMap<>();
  /** The subclasses of sealed classes whose type belongs to a method for an unrelated class. */
  private final List<Receiver> displaced = new ArrayList<>();
  /** The listener's match selects by the aggregate type, so classes can share an event type. */
  private final boolean matchesAggregate;
  private @Nullable Receiver forAllTypes;

  Listener(String name, List<AnnotatedMethod<OutboxListener>> methods, String match) {
    this.name = name;
    matchesAggregate = AGGREGATE_TERM.matcher(match).find();
    this.methods = methods;
    var inherited = new ArrayList<Receiver>();
    for (AnnotatedMethod<OutboxListener> found : methods) {
      OutboxListener declared = found.annotation();
      var method = new PayloadMethod(found, List.of(EventContext.class));
      method.require(!name.isBlank(), "needs a name, as in @OutboxListener(\"order-view\")");
      method.require(method.payloadType() != TaskContext.class,
          "must take an EventContext instead of a TaskContext");
      if (declared.allTypes()) {
        method.require(declared.types().length == 0, "cannot have both types and allTypes");
        var receiver = new Receiver("", method, found);
        requireOnly(forAllTypes, receiver, "all types");
        forAllTypes = receiver;
      } else if (declared.types().length > 0) {
        addNamedTypes(method, found);
      } else {
        add(new Receiver(typeOfPayload(method), method, found));
        method.forSubclasses().forEach(
            subclass -> inherited.add(new Receiver(subclass.payloadName(), subclass, found)));
      }
    }
    addInherited(inherited);
  }

  private void addNamedTypes(PayloadMethod method, AnnotatedMethod<OutboxListener> found) {
    Map<String, List<PayloadMethod>> subclasses =
        method.forSubclasses().collect(Collectors.groupingBy(PayloadMethod::payloadName));
    for (String type : found.annotation().types()) {
      method.require(
          !type.isEmpty(), "has an empty type; for events without one, use allTypes = true");
      List<PayloadMethod> named = subclasses.getOrDefault(type, List.of());
      add(new Receiver(type, named.size() == 1 ? named.getFirst() : method, found));
    }
  }

  private void addInherited(List<Receiver> subclasses) {
    Map<String, Receiver> declared = Map.copyOf(byType);
    for (Receiver subclass : subclasses) {
      Receiver own = declared.get(subclass.type());
      if (own == null) {
        add(subclass);
      } else if (own.selectsByClass() && !own.method().takes(subclass.method().payloadClass())) {
        displaced.add(subclass);
      }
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

  private void add(Receiver receiver) {
    String type = receiver.type();
    receiver.method().require(!type.contains("*"), "has the type \"" + type + "\", but a listener's"
        + " types have no wildcards; list each type, or set allTypes = true and narrow the"
        + " listener with outrider.destinations." + name + ".match");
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

  boolean matchesAggregate() {
    return matchesAggregate;
  }

  /** Returns the methods once for each of their types. */
  Stream<Receiver> receivers() {
    return Stream.of(byType.values().stream(), displaced.stream(), Stream.ofNullable(forAllTypes))
        .flatMap(receivers -> receivers);
  }

  /**
   * Refuses an event that a method would miss, mistake for its own class, or receive changed. Any
   * other payload with one of the listener's types is accepted, because a match can exclude it.
   */
  void check(Event event, byte[] body, PayloadCodec codec) {
    var check = new PayloadCheck(byType, codec);
    Receiver receiver = byType.get(event.getType());
    if (receiver == null || !matchesAggregate) {
      check.type(event);
    }
    if (receiver != null && receiver.selectsByClass()
        && receiver.method().takes(event.getPayload().getClass())) {
      check.payload(event, body);
    }
  }

  /** Describes the listener to the child process. */
  Map<String, Object> entry() {
    return Map.of(
        "name", name,
        "holds_connection", methods.stream().anyMatch(Listener::holdsConnection),
        "types", forAllTypes == null ? List.copyOf(byType.keySet()) : List.of(),
        "type_from", methods.stream()
            .filter(found -> found.annotation().from() != From.UNSPECIFIED)
            .map(this::fromEntry)
            .toList());
  }

  private static boolean holdsConnection(AnnotatedMethod<OutboxListener> found) {
    return Stream.of(found.method(), found.beanClass())
        .map(element -> MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY))
        .anyMatch(annotations -> TRANSACTIONAL.stream().anyMatch(annotations::isPresent));
  }

  private Map<String, Object> fromEntry(AnnotatedMethod<OutboxListener> found) {
    List<String> types = byType.values().stream()
        .filter(receiver -> receiver.source() == found)
        .map(Receiver::type)
        .toList();
    String from = found.annotation().from().name().toLowerCase(Locale.ROOT);
    return Map.of("types", types, "from", from);
  }
}
