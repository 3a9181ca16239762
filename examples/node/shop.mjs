// A shop that enqueues an event and a task with each order, and handles both exactly once.
import { Inbox, Outbox } from "@outrider-dev/client";
import { db, documents, orders } from "./db.mjs";

/**
 * @typedef {typeof orders.$inferSelect} Order
 * @typedef {{ WriteReceipt: Order }} Tasks
 * @import { Delivery, TaskHandlers } from "@outrider-dev/client"
 */

/** @type {Outbox<Tasks>} */
export const outbox = new Outbox();
const inbox = new Inbox();

/** @param {string} customer */
export async function placeOrder(customer) {
  await db.transaction(async (tx) => {
    const [order] = await tx.insert(orders).values({ customer }).returning();
    if (!order) throw new Error("the order was not inserted");
    await outbox.enqueue(tx, { aggregateType: "order", aggregateId: order.id, type: "OrderPlaced", payload: order });
    await outbox.enqueueTask(tx, { type: "WriteReceipt", payload: order });
  });
}

/**
 * @param {string} kind
 * @param {Delivery<Order>} delivery
 */
export async function writeDocument(kind, { id, payload }) {
  await db.transaction((tx) =>
    inbox.once(tx, kind, id, () => tx.insert(documents).values({ kind, orderId: payload.id, customer: payload.customer })),
  );
}

/** @type {TaskHandlers<Tasks>} */
export const handlers = {
  WriteReceipt: (task) => writeDocument("receipt", task),
};
