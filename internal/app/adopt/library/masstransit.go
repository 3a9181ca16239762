package library

import (
	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
	"github.com/outrider-dev/outrider/rowstore"
)

// MassTransit 8.5.8: BusOutboxDeliveryService, EntityFrameworkOutboxExtensions, OutboxMessage,
// OutboxState, OutboxMessageSendPipe, RabbitMqMessageSendContext and RabbitMqSendTransportContext.
var massTransit = Library{
	Name:     knowntable.MassTransit.Name,
	Shared:   true,
	columns:  knowntable.MassTransit.Columns,
	describe: describeMassTransit,
}

func describeMassTransit(d *draft) {
	t := &d.Table
	t.ID, t.EventID, t.Key, t.CreatedAt = d.name("sequencenumber"), d.name("messageid"), d.name("outboxid"), d.name("senttime")
	t.Type, t.Payload, t.ContentType, t.Headers = d.name("messagetype"), d.name("body"), d.name("contenttype"), d.name("headers")
	t.AvailableAt, t.Delivered = d.name("enqueuetime"), "delete"
	t.Where = knowntable.MassTransit.BrokerRows(d.ref)
	d.Reasons["key"] = "the messages of one outbox are sent in order"
	d.Reasons["payload"] = "the complete envelope"
	d.Reasons["available_at"] = "the relay delays the message, instead of the broker"
	d.Reasons["where"] = "rows without an outbox belong to a consumer, which sends them itself"
	d.leave("it identifies the consumer that sends the row", "inboxmessageid", "inboxconsumerid")
	d.leave("the envelope contains it", "conversationid", "correlationid", "initiatorid", "requestid", "sourceaddress", "responseaddress", "faultaddress", "expirationtime")
	describeMassTransitTarget(d)

	d.differ(Difference{
		Name:     "other-tables",
		What:     "the relay does not delete the rows of OutboxState, so that table grows",
		Evidence: "MassTransit's delivery service deletes an OutboxState row after its last message",
		Fix:      "call DisableDeliveryService() in UseBusOutbox, and periodically delete the OutboxState rows to which no message refers",
	})
	d.differ(Difference{
		Name:     "transport",
		What:     "the relay declares no exchange or binding, and sets no expiration, priority, correlation ID or reply address in the AMQP properties",
		Evidence: "MassTransit does both when it sends",
		Fix:      "start the consumers first, so that their exchanges exist",
	})
}

// describeMassTransitTarget maps the exchange and routing key that the RabbitMQ transport stores.
func describeMassTransitTarget(d *draft) {
	s, properties := d.sql, d.text("properties")
	d.addHeader("exchange", rowstore.SQL(s.field(properties, "RMQ-Exchange")))
	if d.exists(s.containsAny(properties, "RMQ-RoutingKey")) {
		d.addHeader("routing_key", rowstore.SQL(s.field(properties, "RMQ-RoutingKey")))
	}
	if others := d.distinct(d.ref("destinationaddress"), d.Table.Where+" and "+s.field(properties, "RMQ-Exchange")+" is null"); len(others) > 0 {
		d.ask("topic", "What is the target of each message?", "", "only the RabbitMQ transport is mapped", "addresses of rows without an exchange: "+list(others))
	}
}
