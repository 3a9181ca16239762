"""The schedule of a recurring task. The worker parses the cron expression and the time zone."""

from datetime import timedelta

from ._errors import ConfigurationError

Schedule = dict[str, str | int]

_SECOND = timedelta(seconds=1)


def schedule(cron: str | None, zone: str | None, every: timedelta | None) -> Schedule:
    """Return the members of the probe's answer, or none for a task that does not recur."""
    if cron is not None and every is not None:
        raise ConfigurationError("a handler takes either cron or every")
    if zone is not None and cron is None:
        raise ConfigurationError("zone requires cron")
    if every is not None:
        if not isinstance(every, timedelta) or every < _SECOND or every % _SECOND:
            raise ConfigurationError("every must be a timedelta of whole seconds, and at least one second")
        return {"every_seconds": every // _SECOND}
    if isinstance(cron, str) and cron.strip() == "-":
        return {"cron": "-"}
    members: Schedule = {name: value for name, value in (("cron", cron), ("zone", zone)) if value is not None}
    for name, value in members.items():
        if not isinstance(value, str) or not value.strip():
            raise ConfigurationError(f"{name} must be a string that is not blank")
    return members
