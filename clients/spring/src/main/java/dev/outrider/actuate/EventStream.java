package dev.outrider.actuate;

import java.util.List;

/**
 * Reads an outbox that records delivery as positions: PostgreSQL's, or MySQL's stream layout. The
 * view outbox_state has the state of each event, but is fast only for given IDs. Indexes therefore
 * select the events that can be unfinished, and the view decides.
 */
final class EventStream {
  /** The events that a lease has not passed, and those behind a blocked key. */
  private static final String POSTGRES_CANDIDATES =
      """
      (select e.id from outbox_leases l
        cross join lateral (select t as low, t as high from pg_snapshot_xip(l.base) t
          union all select pg_snapshot_xmax(l.base), '9223372036854775807'::xid8) unseen
        cross join lateral (select id from outbox_events
          where tx_id between unseen.low and unseen.high and %s
            and not coalesce(id <= l.at and pg_visible_in_snapshot(tx_id, l.target), false)
          order by tx_id, id {limit}) e)
      union (select e.id from outbox_held_keys h
        cross join lateral (select id from outbox_events
          where coalesce(event_key, aggregate_id) = h.event_key
            and id > least(h.low - 1, case when h.target is not null then h.at end)
            and not pg_visible_in_snapshot(tx_id, h.base) {limit}) e {limit})
      """.formatted(Backlog.DUE);

  /** The same, including events that were committed after one with a higher ID. */
  private static final String MYSQL_CANDIDATES =
      """
      (select id from outbox_events
        where id > (select min(base) >> 16 from outbox_stream_leases) and %s order by id {limit})
      union (select e.id from outbox_stream_gaps g straight_join outbox_events e
        on e.id between g.first_id and g.last_id
          and (g.step = 0 or mod(e.id - g.first_id + 1, g.step) <> 0) {limit})
      union (select t.id from outbox_stream_late t
        where t.position > (select min(base) from outbox_stream_leases) {limit})
      union (select e.id from outbox_stream_held_keys h straight_join outbox_events e
        on e.order_key = h.event_key and e.id > h.at >> 16 {limit})
      union (select t.id from outbox_stream_held_keys h straight_join outbox_stream_late t
        on t.key_hash = h.key_hash and t.position > h.at {limit})
      """.formatted(Backlog.DUE);

  private final Queries queries;
  private final String prefix;

  EventStream(Queries queries) {
    this.queries = queries;
    prefix = queries.mysql ? "outbox_stream_" : "outbox_";
  }

  String relaysTable() {
    return prefix + "relays";
  }

  double failed() {
    return queries.count(deliveryStates("state = 'FAILED'"));
  }

  Backlog backlog() {
    if (queries.count("from " + prefix + "leases") == 0) {
      // No relay has ever run, so the view is empty.
      return Backlog.of(queries, "select 0 as destination, " + Backlog.SINCE + " as since"
          + " from outbox_events where " + Backlog.DUE + " order by id {limit}");
    }
    String unfinished = deliveryStates("(state in ('WAITING', 'PUBLISHING')"
        + " or state = 'SCHEDULED' and (due_at is null or due_at <= {now}))");
    List<String> ids = queries.strings(
        "select id from (" + (queries.mysql ? MYSQL_CANDIDATES : POSTGRES_CANDIDATES)
            + " union (select id " + unfinished + " order by id {limit})) c order by id {limit}");
    if (ids.isEmpty()) {
      return Backlog.EMPTY;
    }
    // MySQL shows UNKNOWN for the events that only some of a destination's leases have passed.
    Backlog found = Backlog.of(queries,
        """
        select destination, case when attempts > 0 or reason = 'retry' then created_at
          else greatest(created_at, coalesce(due_at, created_at)) end as since
        from outbox_state where id in (%s) and state in ('PENDING', 'PUBLISHING', 'UNKNOWN')
        """.formatted(String.join(",", ids)));
    return ids.size() < Queries.LIMIT ? found : new Backlog(Queries.LIMIT, found.oldestAge());
  }

  private String deliveryStates(String condition) {
    return "from " + prefix + "exceptions where destination in (select destination from " + prefix
        + "leases) and " + condition;
  }
}
