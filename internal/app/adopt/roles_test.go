package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRoleNames(t *testing.T) {
	for _, x := range []struct {
		role    role
		yes, no string
	}{
		{createdRole, "create_date OccurredOnUtc occurredonutc gmt_create REG_DT event_timestamp", "created_by updated_at birth_date"},
		{payloadRole, "message_body PayloadJson event_data serialized_event", "payload_type error_message data_center metadata"},
		{errorRole, "error_msg lastErrorText fail_reason last_publish_error", "error_code reason payment_error"},
		{attemptsRole, "retry_cnt num_tries publish_attempts failed_attempts", "max_retries retry_limit login_attempts"},
		{nextAttemptRole, "next_retry_time NextAttemptAtUtc retry_after", "last_retry_at next_billing_date"},
		{sentTimeRole, "sent_date ProcessedOnUtc published_to_kafka_at", "send_at order_completed_at"},
		{keyRole, "msg_key kafka_key partitionKey", "idempotency_key api_key"},
		{typeRole, "event_type_name EventName msg_type", "content_type aggregate_type customer_name"},
	} {
		for want, names := range map[bool]string{true: x.yes, false: x.no} {
			for name := range strings.FieldsSeq(names) {
				if x.role.names(name) != want {
					t.Errorf("%s denotes %q: want %t", name, x.role.clear, want)
				}
			}
		}
	}
}

func TestStateOfValues(t *testing.T) {
	for want, values := range map[string]string{
		"pending": "READY_TO_PUBLISH NotPublished UNSENT TO_BE_SENT INCOMPLETE", "publishing": "IN-PROGRESS inflight",
		"published": "SEND_SUCCESS Dispatched", "failed": "PublishedFailed SEND_FAIL DEAD_LETTER", "": "NOT_READY PENDING_APPROVAL PAID RETRY 1",
	} {
		for value := range strings.FieldsSeq(values) {
			if got := stateOf(value); got != want {
				t.Errorf("%s is %q, want %q", value, got, want)
			}
		}
	}
}

func TestCombinedEvidence(t *testing.T) {
	const (
		id     = "id int primary key, "
		body   = id + "payload text, "
		marked = id + "sent_at timestamp null, "
		at     = "'2024-01-01 10:00:00'"
	)
	var history strings.Builder
	for i := range 10 {
		fmt.Fprintf(&history, "(%d,'',2), ", i)
	}
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		checkMappings(t, kind, []mappingCase{
			{"variants", body + "aggregate_type text, topic text, create_date timestamp null, sent_date timestamp null, error_msg text", "",
				"header_columns=[topic] created_at=create_date published_at=sent_date error=error_msg"},
			{"two texts", marked + "remark text, message_body text", "", "payload=message_body"},
			{"payload by values", marked + "remark text, snapshot text", "(1,null,'by hand','{}')", "payload=?snapshot"},
			{"two documents", marked + "basket text, buyer text", "(1,null,'{}','{}')", "payload="},
			{"no document", marked + "event_type text, amount int", "", "payload="},
			{"event is the type", body + "event text", "(1,'{}','Placed')", "type=event"},
			{"event is the payload", marked + "event text", "(1,null,'{}')", "payload=event -type"},
			{"repeated event id", body + "event_id text", "(1,'','concert'), (2,'','concert')", "-event_id"},
			{"time by default", body + "stamp timestamp default current_timestamp", "", "created_at=stamp"},
			{"broker subject", body + "subject text", "(1,'','orders.placed')", "topic=?subject"},
			{"mail subject", body + "subject text", "(1,'','Your order')", "topic=?(none)"},
			{"routing key", body + "aggregate_id text, routing_key text", "", "header_columns=[routing_key] -key"},
			{"unknown flag", body + "shipped boolean", "", "column= -delivered"},
			{"unknown time", body + "acked timestamp null", "", "published_at= -delivered"},
			{"unknown status", body + "stage text", "(1,'','NEW'), (2,'','SENT')", "column= -delivered"},
			{"status by index", body + "stage varchar(9) default 'NEW'", "(1,'','PUBLISHED'); create index i on t (stage)", "column=stage pending=NEW"},
			{"inverted flag", body + "is_pending boolean default true", "", "pending=true published=false"},
			{"letter flag", body + "sent_yn char(1) default 'N'", "", "pending=N published=Y"},
			{"code by time", marked + "payload text, state int", "(1," + at + ",'',2), (2,null,'',1), (3,null,'',0)", "pending=?0 published=2"},
			{"letter by time", marked + "payload text, state char(1)", "(1," + at + ",'','P'), (2,null,'','W')", "pending=W published=P"},
			{"code by frequency", body + "state int", history.String() + "(20,'',1), (21,'',0)", "pending=?0 published=?2"},
			{"send time", body + "create_time timestamp null, send_time timestamp null", "(1,''," + at + "," + at + "), (2,''," + at + ",null)", "published_at=send_time"},
			{"retry time", body + "status text, attempts int, created_at timestamp null, available_at timestamp null", "(1,'','NEW',0," + at + "," + at + ")", "next_attempt=available_at -available_at"},
			{"failed before dead", body + "status text, attempts int", "(1,'','NEW',0), (2,'','FAILED',1), (3,'','DEAD',5)", "pending=[NEW,FAILED] failed=DEAD"},
		})
	}
	checkMappings(t, "mysql", []mappingCase{
		{"comment", body + "status tinyint comment '1: pending, 2: sent, 3: failed'", "", "pending=1 published=2 failed=3"},
		{"three values in a boolean", body + "status tinyint(1)", "(1,'',2), (2,'',1), (3,'',0)", "pending=?0 published="},
		{"binary payload", id + "payload blob", "(1,x'0801')", "content_type==application/octet-stream"},
		{"zone for an answer", body + "sent boolean, expires_at datetime", "", "expires_at= zone=UTC"},
		{"zone of an idle table", body + "created_at datetime", "(1,'',utc_timestamp() + interval 340 minute)", "zone="},
		{"zone of a busy table", body + "created_at datetime", "(1,'',utc_timestamp() + interval 538 minute)", "zone=+09:00"},
	})
	checkMappings(t, "postgres", []mappingCase{
		{"polled failures", body + "status text", "(1,'','NEW'), (2,'','FAILED'); create index on t (id) where status in ('NEW','FAILED')", "pending=[NEW,FAILED] -failed"},
	})
}

func TestAbandonedRows(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		db, dialect := open(t, kind)
		for _, x := range []struct{ column, pending, sent string }{
			{"processed_at timestamp null", "null", "current_timestamp"}, {"status varchar(9)", "'NEW'", "'SENT'"}, {"sent boolean", "false", "true"},
		} {
			r := inferScript(t, db, dialect, fmt.Sprintf(`create table t (id int primary key, payload text, created_at timestamp null, retry_count int, %s); `+
				`insert into t values (1,'1','2020-01-01',5,%s), (2,'2','2020-01-01',0,%[2]s), (3,'3',current_timestamp,1,%[2]s), (4,'4',current_timestamp,0,%s)`, x.column, x.pending, x.sent))
			ignored := *r
			if answerAll(t, &ignored, map[string]string{"where": None}); !slices.Contains(names(ignored.Finding), "abandoned") {
				t.Errorf("%s, %s: without a condition, the findings are %v", kind, x.column, names(ignored.Finding))
			}
			answerAll(t, r, nil)
			if got := previewRows(t, db, dialect, r.Table); got != "2 3" {
				t.Errorf("%s, %s: rows %s are sent with where: %s", kind, x.column, got, r.Table.Where)
			}
		}
	}
}

func TestTargetCompletesURL(t *testing.T) {
	for _, x := range []struct {
		target      Target
		url, suffix string
	}{
		{Target{Topic: "t"}, "kafka://h:1", "/{header.topic}"},
		{Target{Topic: "t"}, "kafka://h:1/fixed", ""},
		{Target{Topic: "t"}, "https://h", ""},
		{Target{}, "kafka://h:1", ""},
		{Target{RoutingKey: "r"}, "amqp://h/shop", "/{header.routing_key}"},
		{Target{Exchange: "e", RoutingKey: "r"}, "amqp://h/", "{header.exchange}/{header.routing_key}"},
		{Target{Exchange: "e", RoutingKey: "r"}, "amqps://h", "/{header.exchange}/{header.routing_key}"},
		{Target{Exchange: "e", RoutingKey: "r"}, "kafka://h:1", "/{header.routing_key}"},
		{Target{Exchange: "e", Topic: "t"}, "nats://h:1", "/{header.topic}"},
		{Target{Exchange: "e"}, "kafka://h:1", "/{header.exchange}"},
	} {
		if got := x.target.Complete(x.url); got != x.url+x.suffix {
			t.Errorf("%+v: got %s, want %s", x.target, got, x.url+x.suffix)
		}
	}
}
