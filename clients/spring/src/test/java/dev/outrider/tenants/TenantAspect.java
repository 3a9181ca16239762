package dev.outrider.tenants;

import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskException;
import dev.outrider.task.TaskHandler;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.springframework.core.annotation.Order;
import org.springframework.stereotype.Component;

/** Runs each task handler as the tenant in the task's header. */
@Aspect
@Component
@Order(0) // before @Transactional and @Idempotent
class TenantAspect {
  @Around("@annotation(handler)")
  Object runAsTenant(ProceedingJoinPoint call, TaskHandler handler) throws Throwable {
    if (!handler.cron().isEmpty() || !handler.every().isEmpty()) {
      return call.proceed(); // a schedule has no tenant
    }
    Tenant.CURRENT.set(tenantOf(call.getArgs()));
    try {
      return call.proceed();
    } finally {
      Tenant.CURRENT.remove();
    }
  }

  private static String tenantOf(Object[] arguments) {
    for (Object argument : arguments) {
      if (argument instanceof TaskContext task && task.headers().containsKey("tenant")) {
        return task.headers().get("tenant");
      }
    }
    throw TaskException.fail("the task has no tenant header, or its handler has no TaskContext");
  }
}
