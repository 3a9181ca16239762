package dev.outrider.actuate;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;

/**
 * The settings for the health indicator.
 *
 * @param maxAge Wait of an event or task above which the health is DOWN. Default: no limit.
 */
@ConfigurationProperties("outrider.health")
record OutriderHealthProperties(@Nullable Duration maxAge) {}
