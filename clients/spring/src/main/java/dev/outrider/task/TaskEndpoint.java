package dev.outrider.task;

import io.micrometer.observation.ObservationRegistry;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.time.Clock;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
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
  private String contextPath = "";
  private volatile @Nullable TaskProtocol protocol;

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
    this.handlers = handlers;
    this.path = path;
    this.secrets = List.copyOf(secrets);
    this.maxBody = TaskProtocol.checkMaxBody(maxBody);
  }

  /** Returns the path at which tasks are served. */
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
      var signatures = new WebhookVerifier(secrets, Clock.systemUTC());
      // Spring MVC already observes the request, and continues its trace.
      protocol = new TaskProtocol(handlers, signatures, maxBody, ObservationRegistry.NOOP);
    } catch (IllegalArgumentException e) {
      if (handlers.types().isEmpty()) {
        return;
      }
      throw new IllegalStateException(
          "set outrider.tasks.secrets to the worker's http.secrets: " + e.getMessage(), e);
    }
    LOG.info("Serving " + handlers.describe() + " at " + contextPath + path);
  }

  @Override
  protected void doFilter(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    TaskProtocol serving = protocol;
    if (serving == null) {
      chain.doFilter(request, response);
      return;
    }
    ServerHttpObservationFilter.findObservationContext(request)
        .ifPresent(observation -> observation.setPathPattern(path));
    TaskResponse answer =
        serving.serve(request.getMethod(), headersOf(request), request.getInputStream());
    byte[] body = answer.bytes();
    response.setStatus(answer.status());
    answer.allHeaders().forEach(response::setHeader);
    if (body.length > 0) {
      response.setContentLength(body.length);
      response.getOutputStream().write(body);
    }
  }

  static Map<String, String> headersOf(HttpServletRequest request) {
    var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
    for (String name : Collections.list(request.getHeaderNames())) {
      headers.put(name, request.getHeader(name));
    }
    return headers;
  }
}
