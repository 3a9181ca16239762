package dev.outrider.app;

import org.springframework.data.repository.CrudRepository;

interface Purchases extends CrudRepository<Shop.Purchase, Long> {}
