package dev.outrider.task;

import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.commons.logging.LogFactory;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ClassUtils;

/** A method that has an annotation, and its bean, which can be a proxy of the class. */
record AnnotatedMethod<A extends Annotation>(
    String beanName, Object bean, Class<?> beanClass, Method method, A annotation) {
  /** Searches all beans, and creates those that have such a method. */
  static <A extends Annotation> List<AnnotatedMethod<A>> findAll(
      ConfigurableListableBeanFactory beans, Class<A> type) {
    var found = new ArrayList<AnnotatedMethod<A>>();
    for (String name : beans.getBeanNamesForType(Object.class)) {
      Class<?> target = AutoProxyUtils.determineTargetClass(beans, name);
      if (target != null && !ScopedProxyUtils.isScopedTarget(name)) {
        Class<?> beanClass = ClassUtils.getUserClass(target);
        methodsOf(beanClass, type).forEach((method, annotation) -> found.add(
            new AnnotatedMethod<>(name, beans.getBean(name), beanClass, method, annotation)));
      }
    }
    return found;
  }

  static <A extends Annotation> Map<Method, A> methodsOf(Class<?> beanClass, Class<A> type) {
    if (beanClass.getName().startsWith("org.springframework.")) {
      return Map.of();
    }
    MethodIntrospector.MetadataLookup<A> lookup =
        method -> AnnotatedElementUtils.findMergedAnnotation(method, type);
    try {
      return MethodIntrospector.selectMethods(beanClass, lookup);
    } catch (IllegalStateException | LinkageError e) {
      // A library's bean may have methods that refer to an absent optional dependency.
      LogFactory.getLog(AnnotatedMethod.class)
          .debug("cannot search " + beanClass.getName() + " for @" + type.getSimpleName(), e);
      return Map.of();
    }
  }
}
