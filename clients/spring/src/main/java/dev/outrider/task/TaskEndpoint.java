package dev.outrider.task;

import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.util.StringUtils;
import org.springframework.web.context.ServletContextAware;
import org.springframework.web.filter.ServerHttpObservationFilter;

/**
 * Serves the requests of Outrider's HTTP workers. It does nothing if the application has neither
 * a handler nor a valid secret.
 *
 * <p>The endpoint is a filter so that it can precede Spring Security and form parsing. It
 * authenticates each request by its signature, and passes none on to the application.
 */
@SuppressWarnings("serial")
public final class TaskEndpoint extends HttpFilter
    implements ServletContextAware, SmartInitializingSingleton {
  private static final Log LOG = LogFactory.getLog(TaskEndpoint.class);

  private final TaskHandlers handlers;
  private final String path;
  private final List<String> secrets;
  private final int maxBody;
  private final Map<String, TaskContext> running = new ConcurrentHashMap<>();
  private String contextPath = "";
  private volatile @Nullable WebhookVerifier verifier;

  /**
   * Creates an endpoint.
   *
   * @param path the exact path within the servlet context
   * @param maxBody the maximum size of a request body in bytes
   */
  public TaskEndpoint(TaskHandlers handlers, String path, List<String> secrets, long maxBody) {
    if (!path.matches("(/[^/*{}?\\s]+)+")) {
      throw new IllegalArgumentException(
          "outrider.tasks.path must be a literal path such as /outrider/tasks, not " + path);
    }
    if (maxBody < 1 || maxBody > 1 << 30) {
      throw new IllegalArgumentException("outrider.tasks.max-body must be between 1B and 1GB");
    }
    this.handlers = handlers;
    this.path = path;
    this.secrets = List.copyOf(secrets);
    this.maxBody = (int) maxBody;
  }

  public String path() {
    return path;
  }

  @Override
  public void setServletContext(ServletContext context) {
    contextPath = context.getContextPath();
  }

  @Override
  public void afterSingletonsInstantiated() {
    try {
      verifier = new WebhookVerifier(secrets, Clock.systemUTC());
    } catch (IllegalArgumentException e) {
      if (handlers.types().isEmpty()) {
        return;
      }
      throw new IllegalStateException(
          "set outrider.tasks.secrets to the worker's http.secrets: " + e.getMessage(), e);
    }
    LOG.info("Serving the task types " + handlers.types() + " at " + contextPath + path);
  }

  @Override
  protected void doFilter(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    WebhookVerifier signatures = verifier;
    if (signatures == null) {
      chain.doFilter(request, response);
      return;
    }
    ServerHttpObservationFilter.findObservationContext(request)
        .ifPresent(observation -> observation.setPathPattern(path));
    serve(request, signatures).writeTo(response);
  }

  private TaskResponse serve(HttpServletRequest request, WebhookVerifier signatures)
      throws IOException {
    if (request.getMethod().equals("OPTIONS")) {
      return "1".equals(request.getHeader("Outrider-Cancel"))
          ? cancel(request, signatures)
          : answerProbe(request, signatures);
    }
    if (!request.getMethod().equals("POST")) {
      return new TaskResponse(405, Map.of("Allow", "POST"), "a task request must be a POST");
    }
    byte[] body = readBody(request);
    if (body == null) {
      return TaskResponse.refusal(
          413, "the body has more than " + maxBody + " bytes; see outrider.tasks.max-body");
    }
    try {
      signatures.verifyTask(request::getHeader, body);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    TaskContext task = contextOf(request);
    if (!handlers.types().contains(task.type())) {
      return TaskResponse.refusal(503, TaskHandlers.describeMissing(task.type()));
    }
    if (running.putIfAbsent(task.id(), task) != null) {
      return new TaskResponse(
          429,
          Map.of("Outrider-Refusal", "running"),
          "an earlier attempt of this task is still running");
    }
    TaskOutcome outcome;
    try {
      outcome = handlers.run(task, body);
    } finally {
      running.remove(task.id());
    }
    if (outcome.kind() == TaskOutcome.Kind.RETRY || outcome.kind() == TaskOutcome.Kind.FAIL) {
      LOG.warn(task + " failed: " + outcome.message(), outcome.cause());
    }
    return TaskResponse.of(outcome);
  }

  private TaskResponse answerProbe(HttpServletRequest request, WebhookVerifier signatures) {
    Map<String, String> recognized = Map.of("Outrider-Probe", "1");
    try {
      signatures.verifyOptions("outrider-probe", request::getHeader);
    } catch (InvalidSignatureException e) {
      return new TaskResponse(401, recognized, e.getMessage());
    }
    if ("schedules".equals(request.getHeader("Outrider-Probe"))) {
      String body = handlers.schedules().stream()
          .map(Schedule::json)
          .collect(Collectors.joining(",", "{\"schedules\":[", "]}"));
      return new TaskResponse(
          200, Map.of("Outrider-Probe", "1", "Content-Type", "application/json"), body);
    }
    String types = handlers.types().stream().map(type -> type + "\n").collect(Collectors.joining());
    return new TaskResponse(200, recognized, types);
  }

  private TaskResponse cancel(HttpServletRequest request, WebhookVerifier signatures) {
    try {
      signatures.verifyOptions("outrider-cancel", request::getHeader);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    TaskContext task = running.get(WebhookVerifier.decode(request.getHeader("Webhook-Id")));
    if (task == null) {
      return TaskResponse.refusal(404, "this task is not running in this process");
    }
    task.cancel();
    return new TaskResponse(204, Map.of(), "");
  }

  /** Returns null if the body exceeds the limit. */
  private byte @Nullable [] readBody(HttpServletRequest request) throws IOException {
    if (request.getContentLengthLong() > maxBody) {
      return null;
    }
    byte[] body = request.getInputStream().readNBytes(maxBody + 1);
    return body.length > maxBody ? null : body;
  }

  static TaskContext contextOf(HttpServletRequest request) {
    var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
    for (String name : Collections.list(request.getHeaderNames())) {
      headers.put(name, WebhookVerifier.decode(request.getHeader(name)));
    }
    String attempt = headers.getOrDefault("Outrider-Attempt", "");
    String encodedId = headers.getOrDefault("Outrider-Aggregate-Id-Encoded", "");
    return new TaskContext(
        headers.getOrDefault("Webhook-Id", ""),
        headers.getOrDefault("Outrider-Type", ""),
        encodedId.isEmpty()
            ? headers.getOrDefault("Outrider-Aggregate-Id", "")
            : StringUtils.uriDecode(encodedId, StandardCharsets.UTF_8),
        attempt.matches("[0-9]{1,9}") ? Integer.parseInt(attempt) : 1,
        headers);
  }
}
