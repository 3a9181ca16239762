package example.orders;

import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import java.math.BigDecimal;

@Entity
@Table(name = "orders")
class PurchaseOrder {
  @Id
  @GeneratedValue(strategy = GenerationType.IDENTITY)
  private Long id;

  private String customer;
  private BigDecimal total;

  protected PurchaseOrder() {}

  PurchaseOrder(String customer, BigDecimal total) {
    this.customer = customer;
    this.total = total;
  }

  OrderPlaced placed() {
    return new OrderPlaced(id, customer, total);
  }
}
