package example.views;

import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

@RestController
class OrderController {
  private final Orders orders;

  OrderController(Orders orders) {
    this.orders = orders;
  }

  @PostMapping("/orders/{id}")
  void place(@PathVariable long id) {
    orders.place(id);
  }

  @PostMapping("/orders/{id}/{status}")
  void change(@PathVariable long id, @PathVariable String status) {
    orders.change(id, status);
  }
}
