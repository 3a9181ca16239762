package example.websites;

import org.springframework.dao.DataIntegrityViolationException;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

@RestController
class WebsiteController {
  private final Websites websites;

  WebsiteController(Websites websites) {
    this.websites = websites;
  }

  @PostMapping("/websites")
  void add(@RequestParam String url) {
    try {
      websites.add(url);
    } catch (DataIntegrityViolationException e) {
      throw new ResponseStatusException(HttpStatus.CONFLICT, "the URL exists or is too long", e);
    }
  }
}
