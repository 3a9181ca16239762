-- outbox
CREATE TABLE outbox
(
    Id bigserial PRIMARY KEY,
    MessageId character varying(255) UNIQUE NOT NULL,
    Topic character varying(255) NULL,
    MessageType character varying(32) NULL,
    Timestamp timestamptz NULL,
    CorrelationId character varying(255) NULL,
    ReplyTo character varying(255) NULL,
    ContentType character varying(128) NULL,
    PartitionKey character varying(128) NULL,
    WorkflowId character varying(255) NULL,
    JobId character varying(255) NULL,
    Dispatched timestamptz NULL,
    HeaderBag text NULL,
    Body text NULL,
    Source character varying (255) NULL,
    Type character varying (255) NULL,
    DataSchema character varying (255) NULL,
    Subject character varying (255) NULL,
    TraceParent character varying (255) NULL,
    TraceState character varying (255) NULL,
    Baggage text NULL
);
