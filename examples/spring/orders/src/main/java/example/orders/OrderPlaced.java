package example.orders;

import java.math.BigDecimal;

record OrderPlaced(long orderId, String customer, BigDecimal total) {}
